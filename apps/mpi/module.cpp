// Implements mpi_module.h with MPI, as libconsim_mpi.so.
#define OMPI_SKIP_MPICXX 1
#define MPICH_SKIP_MPICXX 1
#include <mpi.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <thread>

#include "apps/mpi/mpi_module.h"

namespace consim::apps {
namespace {

std::string consim_version() { return CONSIM_VERSION; }

// Serializes MPI calls, because not every MPI build supports concurrent threads.
std::mutex g_mutex;

Rank begin() {
  Rank rank;
  int provided = 0;
  MPI_Init_thread(nullptr, nullptr, MPI_THREAD_SERIALIZED, &provided);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank.number);
  MPI_Comm_size(MPI_COMM_WORLD, &rank.count);
  MPI_Comm machine = MPI_COMM_NULL;
  MPI_Comm_split_type(MPI_COMM_WORLD, MPI_COMM_TYPE_SHARED, rank.number, MPI_INFO_NULL, &machine);
  MPI_Comm_rank(machine, &rank.here);
  MPI_Comm_free(&machine);
  return rank;
}

void end() { MPI_Finalize(); }

// Polls the request, sleeping for 1/50 of the time waited so far. A blocking MPI call would
// busy-wait.
template <class Start>
void complete(const Start& start) {
  using Clock = std::chrono::steady_clock;
  using std::chrono::microseconds;
  MPI_Request request = MPI_REQUEST_NULL;
  const Clock::time_point begun = Clock::now();
  for (int done = 0;;) {
    {
      const std::scoped_lock lock(g_mutex);
      if (request == MPI_REQUEST_NULL) start(&request);
      MPI_Test(&request, &done, MPI_STATUS_IGNORE);
    }
    if (done != 0) return;
    const auto waited = std::chrono::duration_cast<microseconds>(Clock::now() - begun);
    std::this_thread::sleep_for(std::clamp(waited / 50, microseconds(10), microseconds(5000)));
  }
}

// Splits a buffer into chunks, because MPI counts are ints.
template <class Byte, class Move>
void in_parts(std::span<Byte> bytes, const Move& move) {
  constexpr std::size_t kMax = std::size_t{1} << 30;
  for (; !bytes.empty(); bytes = bytes.subspan(std::min(kMax, bytes.size())))
    move(bytes.first(std::min(kMax, bytes.size())));
}

void send(const Peer& to, std::span<const std::byte> bytes) {
  in_parts(bytes, [&](std::span<const std::byte> part) {
    complete([&](MPI_Request* request) {
      MPI_Isend(part.data(), static_cast<int>(part.size()), MPI_BYTE, to.rank, to.thread,
                MPI_COMM_WORLD, request);
    });
  });
}

void receive(const Peer& from, std::span<std::byte> bytes) {
  in_parts(bytes, [&](std::span<std::byte> part) {
    complete([&](MPI_Request* request) {
      MPI_Irecv(part.data(), static_cast<int>(part.size()), MPI_BYTE, from.rank, from.thread,
                MPI_COMM_WORLD, request);
    });
  });
}

}  // namespace
}  // namespace consim::apps

extern "C" {
__attribute__((visibility("default"))) extern const consim::apps::MpiModule consim_mpi_module;
const consim::apps::MpiModule consim_mpi_module = {
    .consim_version = consim::apps::consim_version,
    .begin = consim::apps::begin,
    .end = consim::apps::end,
    .send = consim::apps::send,
    .receive = consim::apps::receive,
};
}
