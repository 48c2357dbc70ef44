// The function table that libconsim_mpi.so exports as `consim_mpi_module`. It is loaded on demand,
// because most runs don't need MPI.
#pragma once

#include <cstddef>
#include <span>
#include <string>

namespace consim::apps {

/// A process's position among the processes launched together.
struct Rank {
  int number = 0;
  int count = 1;
  int here = 0;  ///< local rank on its machine
};

/// The destination or source of a message.
struct Peer {
  int rank = 0;
  int thread = 0;
};

/// All functions are thread-safe. An error aborts all processes.
struct MpiModule {
  std::string (*consim_version)();
  Rank (*begin)();
  void (*end)();
  void (*send)(const Peer& to, std::span<const std::byte> bytes);
  void (*receive)(const Peer& from, std::span<std::byte> bytes);
};

}  // namespace consim::apps
