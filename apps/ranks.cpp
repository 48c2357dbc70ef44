#include "apps/ranks.h"

#include <fmt/format.h>

#include <array>
#include <cstdlib>
#include <string>
#include <string_view>
#include <thread>

#include "apps/command.h"
#include "base/errors.h"
#include "models/module_file.h"
#include "run/result_header.h"
#include "scenarios/loading/load.h"
#include "sim/learning/learner/remote_worker.h"

namespace consim::apps {

/// A connection to one thread of another rank. Threads count from 1; 0 is the rank's main thread.
class Ranks::RankLink final : public sim::Link {
 public:
  RankLink(const MpiModule& mpi, Peer peer) : mpi_(mpi), peer_(peer) {}
  void send(std::span<const std::byte> bytes) override { mpi_.send(peer_, bytes); }
  void receive(std::span<std::byte> bytes) override { mpi_.receive(peer_, bytes); }

  void send_text(std::string_view text) {
    send_value(text.size());
    send(std::as_bytes(std::span(text)));
  }
  std::string receive_text() {
    std::string text(receive_value<std::size_t>(), '\0');
    receive(std::as_writable_bytes(std::span(text)));
    return text;
  }

 private:
  const MpiModule& mpi_;
  Peer peer_;
};

namespace {

/// A rank's reply to a scenario: ready, or failed.
struct Answer {
  int threads = 0;  ///< 0: failed, and an error message follows
  std::uint64_t data = 0;
};

bool was_started_with_others() {
  constexpr std::array kNames = {"OMPI_COMM_WORLD_SIZE", "PMI_SIZE"};  // Open MPI, MPICH and Intel
  for (const char* name : kNames)
    if (const char* count = std::getenv(name); count != nullptr && std::atoi(count) > 1)
      return true;
  return false;
}

}  // namespace

std::unique_ptr<Ranks> Ranks::join() {
  if (!was_started_with_others()) return nullptr;
  const auto& mpi = models::open_module<MpiModule>(
      {.name = "libconsim_mpi.so", .table = "consim_mpi_module", .what = "MPI is"});
  const Rank rank = mpi.begin();
  return std::unique_ptr<Ranks>(new Ranks(mpi, rank));
}

Ranks::Ranks(const MpiModule& mpi, Rank rank) : mpi_(mpi), rank_(rank) {}

Ranks::~Ranks() {
  for (int other = 1; leads() && other < rank_.count; ++other)
    RankLink(mpi_, {other, 0}).send_text("");
  mpi_.end();
}

Ranks::Workers Ranks::begin(const scenarios::Scenario& scenario, const sim::Learner& learner) {
  const std::string text = to_toml(scenario);
  for (int other = 1; other < rank_.count; ++other) RankLink(mpi_, {other, 0}).send_text(text);
  links_.clear();
  Workers workers;
  std::vector<base::Problem> problems;
  for (int other = 1; other < rank_.count; ++other) {
    RankLink link(mpi_, {other, 0});
    const auto answer = link.receive_value<Answer>();
    for (int thread = 1; thread <= answer.threads; ++thread) {
      links_.push_back(std::make_unique<RankLink>(mpi_, Peer{other, thread}));
      workers.push_back(make_remote_worker(*links_.back()));
    }
    const std::string where = fmt::format("rank {} on {}", other, link.receive_text());
    if (answer.threads == 0)
      problems.push_back({.file = where, .what = link.receive_text()});
    else if (answer.data != learner.fingerprint())
      problems.push_back({.file = where,
                          .what = "its data differ from those of rank 0",
                          .allowed = "give all machines the same dataset files"});
  }
  if (!problems.empty()) throw base::InputError(std::move(problems));
  return workers;
}

void Ranks::serve(int threads, const std::string& device) {
  RankLink leader(mpi_, {0, 0});
  const std::string here = device_of_process(device, static_cast<std::size_t>(rank_.here));
  for (std::string text = leader.receive_text(); !text.empty(); text = leader.receive_text()) {
    std::unique_ptr<sim::Learner> learner;
    try {
      learner = run::make_task(scenarios::parse_scenario(text, {}), here).learner;
    } catch (const std::exception& error) {
      leader.send_value(Answer{});
      leader.send_text(run::host_name());
      leader.send_text(error.what());
      continue;
    }
    leader.send_value(Answer{threads, learner->fingerprint()});
    leader.send_text(run::host_name());
    std::vector<std::jthread> workers;
    for (int thread = 1; thread <= threads; ++thread)
      workers.emplace_back([&, thread] {
        RankLink link(mpi_, {0, thread});
        sim::serve(*learner->make_worker(), learner->layout(), link);
      });
  }
}

}  // namespace consim::apps
