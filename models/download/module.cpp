// The module libconsim_download.so, which implements models/download.h with libcurl.
#include <curl/curl.h>
#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/errors.h"
#include "models/download.h"

namespace consim::models {
namespace {

std::string consim_version() { return CONSIM_VERSION; }

using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

File open_file(const std::string& path, const char* mode) {
  File file(std::fopen(path.c_str(), mode), std::fclose);
  if (!file) base::refuse_file(path, std::strerror(errno));
  return file;
}

constexpr std::array kNetworkErrors = {CURLE_COULDNT_RESOLVE_PROXY,
                                       CURLE_COULDNT_RESOLVE_HOST,
                                       CURLE_COULDNT_CONNECT,
                                       CURLE_SSL_CONNECT_ERROR,
                                       CURLE_OPERATION_TIMEDOUT,
                                       CURLE_SEND_ERROR,
                                       CURLE_RECV_ERROR,
                                       CURLE_GOT_NOTHING,
                                       CURLE_PARTIAL_FILE,
                                       CURLE_HTTP2,
                                       CURLE_HTTP2_STREAM};

// Finds the CA bundle. libcurl knows only the path on the distribution it was built for.
std::optional<std::string> certificates() {
  if (const char* file = std::getenv("SSL_CERT_FILE"); file != nullptr && *file != '\0')
    return file;
  for (const char* file : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/ssl/ca-bundle.pem"})
    if (std::filesystem::exists(file)) return file;
  return std::nullopt;
}

// Keeps the value of Retry-After in the last response, since CURLINFO_RETRY_AFTER reports at most
// six hours in newer versions of libcurl.
std::size_t read_header(char* data, std::size_t, std::size_t size, void* retry_after) {
  constexpr std::string_view kName = "Retry-After:";
  const std::string_view line(data, size);
  std::string& value = *static_cast<std::string*>(retry_after);
  if (line.starts_with("HTTP/")) value.clear();  // the status line of another response
  if (size >= kName.size() && curl_strnequal(data, kName.data(), kName.size()) != 0)
    value = line.substr(kName.size());
  return size;
}

class Transfer {
 public:
  explicit Transfer(const Download& what)
      : what_(what), handle_(curl_easy_init(), curl_easy_cleanup) {
    set(CURLOPT_URL, what.address.c_str());
    set(CURLOPT_FOLLOWLOCATION, 1L);
    set(CURLOPT_FAILONERROR, 1L);
    set(CURLOPT_CONNECTTIMEOUT, 30L);
    set(CURLOPT_LOW_SPEED_LIMIT, 1L);
    set(CURLOPT_LOW_SPEED_TIME, 60L);
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_ERRORBUFFER, message_.data());
    set(CURLOPT_HEADERFUNCTION, read_header);
    set(CURLOPT_HEADERDATA, &retry_after_);
    set(CURLOPT_USERAGENT, "consim/" CONSIM_VERSION);
    if (const auto file = certificates()) set(CURLOPT_CAINFO, file->c_str());
  }

  /// Downloads the missing bytes and appends them to the partial file.
  CURLcode run() {
    const File part = open_file(what_.file + ".part", "ab");
    std::fseek(part.get(), 0, SEEK_END);
    const curl_off_t begin = std::ftell(part.get());
    const std::function<void(std::int64_t)> progress = [&](std::int64_t now) {
      what_.progress(begin + now);
    };
    set(CURLOPT_WRITEDATA, part.get());
    set(CURLOPT_RESUME_FROM_LARGE, begin);
    set(CURLOPT_NOPROGRESS, 0L);
    set(
        CURLOPT_XFERINFOFUNCTION,
        +[](void* tell, curl_off_t, curl_off_t now, curl_off_t, curl_off_t) {
          (*static_cast<const std::function<void(std::int64_t)>*>(tell))(now);
          return 0;
        });
    set(CURLOPT_XFERINFODATA, &progress);
    const CURLcode code = curl_easy_perform(handle_.get());
    if (code == CURLE_OK && std::fflush(part.get()) != 0) return CURLE_WRITE_ERROR;
    return code;
  }

  DownloadAttempt outcome(CURLcode code) const {
    DownloadAttempt attempt;
    if (code != CURLE_OK)
      attempt.error = message_[0] != '\0' ? message_.data() : curl_easy_strerror(code);
    if (code == CURLE_PEER_FAILED_VERIFICATION)
      attempt.error += "; SSL_CERT_FILE can name the certificates to trust";
    attempt.is_network_error = std::ranges::contains(kNetworkErrors, code);
    long status = 0;
    curl_off_t length = -1;
    curl_easy_getinfo(handle_.get(), CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(handle_.get(), CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    attempt.status = static_cast<int>(status);
    attempt.has_length = length >= 0;
    attempt.retry_after = retry_after_;
    return attempt;
  }

 private:
  template <class Value>
  void set(CURLoption option, Value value) {
    curl_easy_setopt(handle_.get(), option, value);
  }

  const Download& what_;
  std::unique_ptr<CURL, void (*)(CURL*)> handle_;
  std::array<char, CURL_ERROR_SIZE> message_{};
  std::string retry_after_;
};

DownloadAttempt fetch(const Download& what) {
  Transfer transfer(what);
  CURLcode code = transfer.run();
  if (code == CURLE_RANGE_ERROR) {  // the server doesn't support range requests
    open_file(what.file + ".part", "wb");
    code = transfer.run();
  }
  return transfer.outcome(code);
}

std::string checksum(const std::string& path) {
  const File file = open_file(path, "rb");
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_DigestInit_ex(hash.get(), EVP_md5(), nullptr);
  std::array<unsigned char, 1 << 16> bytes;
  while (const std::size_t count = std::fread(bytes.data(), 1, bytes.size(), file.get()))
    EVP_DigestUpdate(hash.get(), bytes.data(), count);
  if (std::ferror(file.get()) != 0) base::refuse_file(path, "can't be read");
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
  unsigned size = 0;
  EVP_DigestFinal_ex(hash.get(), digest.data(), &size);
  std::string text;
  for (unsigned i = 0; i < size; ++i) text += fmt::format("{:02x}", digest[i]);
  return text;
}

}  // namespace
}  // namespace consim::models

extern "C" {
__attribute__((
    visibility("default"))) extern const consim::models::DownloadModule consim_download_module;
const consim::models::DownloadModule consim_download_module = {
    .consim_version = consim::models::consim_version,
    .fetch = consim::models::fetch,
    .md5_of = consim::models::checksum,
};
}
