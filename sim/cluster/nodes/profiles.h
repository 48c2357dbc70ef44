// Hardware profiles: performance figures of devices and links, with their sources.
//
// The profiles in `profiles/` are compiled in, so they are available by name from any directory. A
// name that contains '/' or ends in ".toml" is the path of a custom profile in the same format.
//
//   Device v100 = load_device("v100-sxm2-16gb");
//   v100.peak_fp32.flop_per_second;                        // 1.57e13
//   LinkProfile mine = load_link("links/my-switch.toml");
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/description/forward.h"
#include "base/quantity.h"
#include "base/time.h"
#include "sim/learning/learner/learner.h"

namespace consim::sim {

// The device model estimates the time of a training step from its counted work.
//
// The host dispatches the operators o of a step in sequence, running ahead of the device, which
// executes their kernels. Over many steps, the slower of the two determines the step time:
//
//   t = max(C·h, Σ_o max(K_o·k, F_o / (e_f·peak), Q_o / (e_m·bandwidth)))
//
// C is the number of operator calls and h the host time per call. Operator o launches K_o kernels
// of at least k each, performs F_o floating-point operations and moves Q_o bytes. e_f and e_m are
// the fractions of the peak rates that kernels reach (williams2009roofline). The result is rounded
// once to the nearest nanosecond.
//
// Matrix operators run on tensor cores if their tensors have 16 bits or TF32 is allowed, and then
// reach `matrix_efficiency` of that peak. If the profile has an efficiency for products or for
// attention, these kernels take the sum of their arithmetic time a and memory time m instead of the
// maximum. With `product_overlap` = v, a product on tensor cores takes a + m − v·min(a, m).
//
// `Device::precision` converts float32 operators. In mixed precision, all of them except the
// optimizer's also move half as many bytes, unless the program has its own autocast. With
// `Device::cudnn_tf32`, float32 convolutions and recurrent layers use TF32, as in PyTorch.
//
// Copies to and from the host take bytes / `host_bandwidth`. For callers that don't fuse operators
// as the launcher does, `OperatorMode::is_compiled` estimates torch.compile: it leaves 0.4 of the
// calls, and of the time of all but matrix operators, as fitted to torchtitan's Llama-8B.
//
//   Duration step = step_time(device, learner.work());
//   operator_time(device, work.operators[0]).limit;   // Limit::kMemory

struct Device {
  std::string description;
  base::FlopRate peak_fp32{1e12};
  base::Bandwidth memory_bandwidth{1e11};
  double flop_efficiency = 1;    ///< e_f, in (0, 1]
  double memory_efficiency = 1;  ///< e_m, in (0, 1]
  /// Peak rates of matrix products; empty if the device does not support the precision.
  std::optional<base::FlopRate> peak_tf32 = {}, peak_half = {};
  double matrix_efficiency = 1;  ///< fraction of these two peaks that kernels reach
  base::Duration kernel_time{};  ///< k, minimum duration of a kernel
  base::Duration call_time{};    ///< h, host time per operator call
  /// Provenance of the figures: "[S] …" from a public source, "[C] …" computed, "[R] …" recalled
  /// and unverified.
  std::vector<std::string> sources = {};
  Precision precision = Precision::kFloat32;  ///< set by the run; not a key of the profile
  /// The GPU's memory and its compute capability, such as 8.6. Launched scripts can query both.
  std::optional<base::Bytes> memory = {};
  std::optional<double> compute_capability = {};
  /// Efficiencies of two kinds of MatrixKernel; empty: `matrix_efficiency` applies.
  std::optional<double> product_efficiency = {}, attention_efficiency = {};
  base::Bandwidth host_bandwidth{12e9};
  std::optional<double> product_overlap = {};  ///< v; empty: 0 with `product_efficiency`, else 1
  bool cudnn_tf32 = false;                     ///< set by the run, like `precision`
  bool operator==(const Device&) const = default;

  /// Whether the device supports the precision.
  bool supports(Precision wanted) const;
  /// Returns the keys of a device profile.
  static description::Fields<Device> keys();
};

/// The bottleneck of an operator on the device.
enum class Limit : std::uint8_t { kKernels, kFlops, kMemory };

struct OperatorTime {
  double seconds = 0;
  Limit limit = Limit::kKernels;
};
OperatorTime operator_time(const Device& device, const OperatorWork& work);

/// Host time and device time of a step, in seconds.
struct StepParts {
  double host = 0, device = 0;
  double longer() const { return std::max(host, device); }
};
StepParts step_parts(const Device& device, const StepWork& work);

/// Returns the duration of a step, which must be within the clock's range.
base::Duration step_time(const Device& device, const StepWork& work);

// Per-layer breakdown of a training step: each layer's work, and its bottleneck on a device.
//
//   for (const LayerTime& layer : layer_times(device, learner.work()))
//     fmt::print("{}: {} s\n", layer.work.layer, layer.seconds);
//
// Complexity: O(operators · log(layers)).

struct LayerTime {
  OperatorWork work;              ///< the sum over its operators, forward and backward
  double seconds = 0;             ///< device time
  Limit limit = Limit::kKernels;  ///< the bottleneck that accounts for the most time
};

/// Returns the layers in order of first appearance. Their times sum to the device time of a step.
std::vector<LayerTime> layer_times(const Device& device, const StepWork& work);

/// The performance of NCCL's collectives on a link, if it differs from that of single messages.
struct NcclRates {
  base::Duration latency{};  ///< of one hop of a ring
  base::Bandwidth bandwidth;
  /// Rate at which the switch sums and returns data (NVLink SHARP), if it can.
  std::optional<base::Bandwidth> switch_reduction = {};
  bool operator==(const NcclRates&) const = default;
  static description::Fields<NcclRates> keys();
};

/// The way in which NCCL moves data over a link, whatever its latency and bandwidth (nccl.h).
struct NcclTransport {
  /// Whether GPUs write into each other's memory, as within a server. The rest applies otherwise.
  bool direct = false;
  base::Duration overhead{5'000};  ///< of the hosts, per step of a collective
  bool ll128 = true;               ///< whether NCCL may use the protocol LL128
  double all_to_all_efficiency = 1;
  std::optional<int> channels_per_peer = {};  ///< of sends (nccl_sends.h); empty: NCCL's default
  bool operator==(const NcclTransport&) const = default;
  static description::Fields<NcclTransport> keys();
};

/// Whether and how libraries pay for TCP (tcp.h). The link decides what is left open.
struct TcpConfig {
  std::optional<bool> enabled = {}, headers = {};
  bool slow_start_after_idle = true;
  bool operator==(const TcpConfig&) const = default;
  static description::Fields<TcpConfig> keys();
};

/// A message of m bytes takes latency + m / bandwidth between two nodes.
struct LinkProfile {
  std::string description;
  base::Duration latency{};
  base::Bandwidth bandwidth;
  std::optional<base::Bandwidth> port;  ///< total over concurrent messages; default: `bandwidth`
  std::vector<std::string> sources;     ///< see Device::sources
  std::optional<NcclRates> nccl = {};
  std::optional<NcclTransport> transport = {};
  bool tcp = false;
  bool operator==(const LinkProfile&) const = default;
  static description::Fields<LinkProfile> keys();
};

/// These return the names of the built-in profiles, in alphabetical order.
std::vector<std::string> device_names();
std::vector<std::string> link_names();

/// Whether `name` is the path of a profile file instead of the name of a built-in profile.
bool is_profile_path(std::string_view name);

/// The link of a scenario that names none. It loads as "ethernet-10g".
inline constexpr const char* kAutoLink = "auto";

/// These load a profile by name or path. They throw InputError for an invalid file or an unknown
/// name, suggesting the closest one.
Device load_device(const std::string& name);
LinkProfile load_link(const std::string& name);

}  // namespace consim::sim
