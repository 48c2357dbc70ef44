// Downloads from a server on this machine that can break off, send whole files only, or send
// something else.
#include "models/download.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <thread>
#include <vector>

#include "base/errors.h"
#include "base/files.h"

using namespace consim;
using models::Download;

BOOST_AUTO_TEST_SUITE(download)

namespace {

namespace fs = std::filesystem;

std::string content() {
  std::string text;
  for (int i = 0; i < 30'000; ++i) text += static_cast<char>(i * 7 % 251);
  return text;
}

const std::string kContent = content();
constexpr const char* kMd5 = "924077127caa5b25178e4c79e183d36f";

struct Behaviour {
  bool has_ranges = true;
  std::size_t breaks_after = std::string::npos;  ///< bytes of an answer
  std::string sent = kContent;
  std::string refusal = {};  ///< status and headers of a response without the file
};

Behaviour refuses(const std::string& status) { return {.refusal = status}; }

/// Answers requests one after the other, each with the next behavior, and then repeats the last.
class Server {
 public:
  explicit Server(const std::vector<Behaviour>& script)
      : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in place{};
    place.sin_family = AF_INET;
    place.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    BOOST_REQUIRE(::bind(socket_, reinterpret_cast<sockaddr*>(&place), sizeof place) == 0);
    BOOST_REQUIRE(::listen(socket_, 4) == 0);
    socklen_t size = sizeof place;
    ::getsockname(socket_, reinterpret_cast<sockaddr*>(&place), &size);
    address_ = fmt::format("http://127.0.0.1:{}/data.bin", ntohs(place.sin_port));
    thread_ = std::jthread([this, script] {
      std::size_t i = 0;
      while (answer(script[i])) i = std::min(i + 1, script.size() - 1);
    });
  }
  ~Server() {
    ::shutdown(socket_, SHUT_RDWR);  // a request that never came
    thread_.join();
    ::close(socket_);
  }
  const std::string& address() const { return address_; }

 private:
  bool answer(const Behaviour& behaviour) const {
    const int client = ::accept(socket_, nullptr, nullptr);
    if (client < 0) return false;
    std::string request(4096, '\0');
    request.resize(
        static_cast<std::size_t>(std::max<ssize_t>(0, ::read(client, request.data(), 4096))));
    std::size_t begin = 0;
    if (const auto range = request.find("bytes=");
        range != std::string::npos && behaviour.has_ranges)
      begin = std::stoul(request.substr(range + 6));
    std::string refusal = behaviour.refusal;
    if (begin >= behaviour.sent.size()) refusal = "416 Range Not Satisfiable";
    const std::string body = refusal.empty() ? behaviour.sent.substr(begin) : "";
    const std::string status =
        !refusal.empty() ? refusal
        : begin == 0 ? "200 OK"
                     : fmt::format("206 Partial Content\r\nContent-Range: bytes {}-{}/{}", begin,
                                   behaviour.sent.size() - 1, behaviour.sent.size());
    const std::string text =
        fmt::format("HTTP/1.1 {}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", status,
                    body.size()) +
        body.substr(0, behaviour.breaks_after);
    for (std::size_t sent = 0; sent < text.size();) {
      const ssize_t count = ::send(client, text.data() + sent, text.size() - sent, MSG_NOSIGNAL);
      if (count <= 0) break;
      sent += static_cast<std::size_t>(count);
    }
    ::shutdown(client, SHUT_WR);
    ::close(client);
    return true;
  }

  int socket_;
  std::string address_;
  std::jthread thread_;
};

std::string read(const fs::path& file) {
  std::ifstream stream(file, std::ios::binary);
  return {std::istreambuf_iterator<char>(stream), {}};
}

struct Case {
  base::TemporaryFolder folder;
  fs::path file = folder.file("new/data.bin");

  std::vector<std::int64_t> delays;  ///< in seconds

  std::string fetch(const std::string& address) {
    const auto wait = [&](std::chrono::seconds delay, const std::string&) {
      delays.push_back(delay.count());
    };
    try {
      models::download({.address = address,
                        .file = file.string(),
                        .bytes = std::ssize(kContent),
                        .md5 = kMd5,
                        .wait = wait});
      return "";
    } catch (const base::InputError& error) {
      return error.what();
    }
  }
  std::string fetch_from(const std::vector<Behaviour>& script) {
    return fetch(Server(script).address());
  }
  bool has_part() const { return fs::exists(file.string() + ".part"); }
};

using Delays = std::vector<std::int64_t>;

}  // namespace

BOOST_AUTO_TEST_CASE(a_file_gets_its_name_when_it_is_whole) {
  Case test;
  BOOST_TEST(test.fetch_from({Behaviour{}}) == "");
  BOOST_TEST((read(test.file) == kContent && !test.has_part()));
  BOOST_TEST(models::md5_of(test.file.string()) == kMd5);
}

BOOST_AUTO_TEST_CASE(a_download_that_broke_off_continues_where_it_was) {
  for (const bool has_ranges : {true, false}) {
    Case test;
    BOOST_TEST(test.fetch_from({{.breaks_after = 20'000}, refuses("404 Not Found")}).find("404") !=
               std::string::npos);
    BOOST_TEST((!fs::exists(test.file) && test.has_part()));
    BOOST_TEST(fs::file_size(test.file.string() + ".part") == 20'000u);
    BOOST_TEST(test.fetch_from({Behaviour{.has_ranges = has_ranges}}) == "");
    BOOST_TEST((read(test.file) == kContent && !test.has_part()));
  }
}

BOOST_AUTO_TEST_CASE(attempts_that_bring_new_data_are_repeated_promptly) {
  Case test;
  BOOST_TEST(test.fetch_from({Behaviour{.breaks_after = 3'000}}) == "");
  BOOST_TEST((read(test.file) == kContent && test.delays == Delays(9, 1)));
}

BOOST_AUTO_TEST_CASE(the_delay_doubles_and_the_attempts_are_bounded) {
  const Behaviour never_further{.has_ranges = false, .breaks_after = 3'000};
  for (const Behaviour& behaviour :
       {refuses("503 Busy"), refuses("429 Slow Down"), never_further}) {
    Case test;
    BOOST_TEST(test.fetch_from({behaviour}).find("(6 attempts)") != std::string::npos);
    BOOST_TEST((test.delays == Delays{1, 2, 4, 8, 16}));
  }
  Case test;
  BOOST_TEST(test.fetch_from({Behaviour{.breaks_after = 1}}).find("(100 attempts)") !=
             std::string::npos);
}

BOOST_AUTO_TEST_CASE(the_server_may_ask_for_a_longer_delay) {
  const auto busy = [](const std::string& time) {
    return refuses("503 Busy\r\nRetry-After: " + time);
  };
  Case test;
  BOOST_TEST(
      test.fetch_from(
          {busy("40"), busy("1"), busy("soon"), busy("Sun, 06 Nov 1994 08:49:37 GMT"), {}}) == "");
  BOOST_TEST((test.delays == Delays{40, 2, 4, 8}));
  BOOST_TEST(Case().fetch_from({busy("86400")}).find("asks to wait 86400 s") != std::string::npos);
  for (const char* date : {"Sat, 06 Nov 2060 08:49:37 GMT", "Saturday, 06-Nov-60 08:49:37 GMT",
                           "Sat Nov  6 08:49:37 2060"})
    BOOST_TEST(Case().fetch_from({busy(date)}).find("asks to wait") != std::string::npos, date);
}

BOOST_AUTO_TEST_CASE(only_the_last_response_sets_the_delay_and_its_header_may_be_lowercase) {
  Case test;
  const Behaviour moved = refuses("307 Moved\r\nLocation: /other.bin\r\nRetry-After: 50");
  BOOST_TEST(test.fetch_from(
                 {moved, refuses("503 Busy"), refuses("503 Busy\r\nretry-after:30"), {}}) == "");
  BOOST_TEST((test.delays == Delays{1, 30}));
}

BOOST_AUTO_TEST_CASE(a_permanent_refusal_is_not_retried) {
  for (const std::string status : {"403", "404", "501"}) {
    Case test;
    BOOST_TEST(test.fetch_from({refuses(status + " No"), {}}).find("says " + status) !=
               std::string::npos);
    BOOST_TEST((test.delays.empty() && !test.has_part()));
  }
}

BOOST_AUTO_TEST_CASE(a_download_restarts_if_the_file_has_changed_between_attempts) {
  const Behaviour former{.breaks_after = 20'000, .sent = std::string(30'000, 'x')};
  Case test;
  BOOST_TEST(test.fetch_from({former, {}}) == "");
  BOOST_TEST((read(test.file) == kContent));
  Case shorter;
  BOOST_TEST(shorter.fetch_from({former, {.sent = "moved"}}).find("has 5 bytes") !=
             std::string::npos);
  BOOST_TEST(!shorter.has_part());
}

BOOST_AUTO_TEST_CASE(another_file_than_the_published_one_is_refused) {
  std::string changed = kContent;
  changed[100] = '!';
  for (const auto& [sent, says] : {std::pair{changed, "the file has the checksum"},
                                   std::pair{std::string("moved"), "the file has 5 bytes"}}) {
    Case test;
    BOOST_TEST(test.fetch_from({Behaviour{.sent = sent}}).find(says) != std::string::npos);
    BOOST_TEST((!fs::exists(test.file) && !test.has_part()));
  }
}

BOOST_AUTO_TEST_CASE(a_server_that_isnt_there_leaves_nothing) {
  Case test;
  const std::string closed = Server({Behaviour{}}).address();
  BOOST_TEST(test.fetch(closed).find("can't be downloaded") != std::string::npos);
  BOOST_TEST((!test.has_part() && test.delays == Delays{1, 2}));
}

BOOST_AUTO_TEST_SUITE_END()
