#include "sim/cluster/nodes/profiles.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>

#include "base/description/document.h"
#include "base/description/fields.h"
#include "base/errors.h"
#include "base/files.h"
#include "sim/cluster/nodes/embedded_profiles.h"

namespace consim::sim {

description::Fields<Device> Device::keys() {
  using namespace description;
  const Format<double> fraction = number({.above = 0, .most = 1});
  Fields<Device> fields;
  fields
      .add(&Device::description, any_text(),
           {.name = "description", .doc = "short description of the device", .required = true})
      .add(&Device::peak_fp32, flop_rate(),
           {.name = "peak_fp32", .doc = "peak FLOP/s in float32", .required = true})
      .add(&Device::memory_bandwidth, bandwidth(),
           {.name = "memory_bandwidth", .doc = "peak memory bandwidth", .required = true})
      .add(&Device::flop_efficiency, fraction,
           {.name = "flop_efficiency", .doc = "fraction of `peak_fp32` that kernels reach"})
      .add(
          &Device::memory_efficiency, fraction,
          {.name = "memory_efficiency", .doc = "fraction of `memory_bandwidth` that kernels reach"})
      .add(&Device::peak_tf32, optional(flop_rate(), "not supported"),
           {.name = "peak_tf32", .doc = "peak FLOP/s of matrix products in TF32"})
      .add(&Device::peak_half, optional(flop_rate(), "not supported"),
           {.name = "peak_half",
            .doc = "peak FLOP/s of matrix products in half precision with float32 accumulation"})
      .add(&Device::matrix_efficiency, fraction,
           {.name = "matrix_efficiency",
            .doc = "fraction of `peak_tf32` and `peak_half` that kernels reach"})
      .add(&Device::product_efficiency, optional(fraction, "`matrix_efficiency` applies"),
           {.name = "product_efficiency", .doc = "the same for matrix products"})
      .add(&Device::product_overlap,
           optional(number({.least = 0, .most = 1}), "0 with `product_efficiency`, otherwise 1"),
           {.name = "product_overlap",
            .doc = "overlap of a product's arithmetic and memory time on tensor cores: with 0 they "
                   "add up, and with 1 only the longer one counts"})
      .add(&Device::attention_efficiency, optional(fraction, "`matrix_efficiency` applies"),
           {.name = "attention_efficiency",
            .doc = "the same for fused attention, whose memory time is then added"})
      .add(&Device::host_bandwidth, bandwidth(),
           {.name = "host_bandwidth", .doc = "bandwidth of copies to and from the host's memory"})
      .add(&Device::kernel_time, duration(Zero::kAllowed),
           {.name = "kernel_time", .doc = "minimum duration of a kernel on the device"})
      .add(&Device::call_time, duration(Zero::kAllowed),
           {.name = "call_time", .doc = "time that the node's CPU takes to dispatch one operator"})
      .add(
          &Device::memory, optional(bytes(), "unknown"),
          {.name = "memory", .doc = "GPU memory; a launched script that needs more gets a warning"})
      .add(&Device::compute_capability, optional(number({.least = 1, .below = 100}), "unknown"),
           {.name = "compute_capability",
            .doc = "compute capability that `torch.cuda` reports to a launched script"})
      .add(&Device::sources, list_of(any_text()),
           {.name = "sources", .doc = "sources of the values", .required = true});
  return fields;
}

bool Device::supports(Precision wanted) const {
  if (wanted == Precision::kFloat32) return true;
  return (wanted == Precision::kTf32 ? peak_tf32 : peak_half).has_value();
}

namespace {

constexpr double kLeftByCompiler = 0.4;

Precision precision_of(const Device& device, const OperatorMode& mode) {
  const bool is_replaced = mode.has_autocast && device.precision == Precision::kMixed;
  return is_replaced ? mode.precision : std::max(mode.precision, device.precision);
}

double memory_seconds(const Device& device, const OperatorWork& work) {
  const bool is_halved = precision_of(device, work.mode) == Precision::kMixed &&
                         work.mode.precision != Precision::kMixed && work.layer != kOptimizerLayer;
  return (is_halved ? work.bytes / 2 : work.bytes) /
             (device.memory_efficiency * device.memory_bandwidth.bytes_per_second) +
         work.host_bytes / device.host_bandwidth.bytes_per_second;
}

// Returns the peak FLOP/s of the tensor cores, if the operator runs on them.
std::optional<base::FlopRate> tensor_peak(const Device& device, const OperatorWork& work) {
  if (!work.multiplies_matrices) return std::nullopt;
  const Precision precision = precision_of(device, work.mode);
  if (precision == Precision::kMixed) return device.peak_half;
  const bool is_cudnn = device.cudnn_tf32 && work.matrix_kernel == MatrixKernel::kOther;
  return precision == Precision::kTf32 || is_cudnn ? device.peak_tf32 : std::nullopt;
}

std::optional<double> own_efficiency(const Device& device, MatrixKernel kernel) {
  if (kernel == MatrixKernel::kOther) return std::nullopt;
  return kernel == MatrixKernel::kProduct ? device.product_efficiency : device.attention_efficiency;
}

}  // namespace

OperatorTime operator_time(const Device& device, const OperatorWork& work) {
  const auto peak = tensor_peak(device, work);
  const auto own = peak ? own_efficiency(device, work.matrix_kernel) : std::nullopt;
  const double rate = peak ? own.value_or(device.matrix_efficiency) * peak->flop_per_second
                           : device.flop_efficiency * device.peak_fp32.flop_per_second;
  const double arithmetic = work.flops / rate, memory = memory_seconds(device, work);
  const OperatorTime limits[] = {
      {static_cast<double>(work.kernels) * base::seconds(device.kernel_time), Limit::kKernels},
      {arithmetic, Limit::kFlops},
      {memory, Limit::kMemory}};
  OperatorTime time = *std::ranges::max_element(limits, {}, &OperatorTime::seconds);
  double overlap = own ? 0 : 1;
  if (peak && work.matrix_kernel == MatrixKernel::kProduct)
    overlap = device.product_overlap.value_or(overlap);
  time.seconds = std::max(
      time.seconds, std::max(arithmetic, memory) + (1 - overlap) * std::min(arithmetic, memory));
  if (work.mode.is_compiled && !work.multiplies_matrices) time.seconds *= kLeftByCompiler;
  return time;
}

StepParts step_parts(const Device& device, const StepWork& work) {
  StepParts parts;
  double calls = 0;
  for (const OperatorWork& one : work.operators) {
    parts.device += operator_time(device, one).seconds;
    calls += static_cast<double>(one.calls) * (one.mode.is_compiled ? kLeftByCompiler : 1);
  }
  parts.host = calls * base::seconds(device.call_time);
  return parts;
}

base::Duration step_time(const Device& device, const StepWork& work) {
  return base::round_seconds(step_parts(device, work).longer());
}

std::vector<LayerTime> layer_times(const Device& device, const StepWork& work) {
  std::vector<LayerTime> layers;
  std::vector<std::array<double, 3>> seconds_by_limit;
  std::map<std::string, std::size_t> places;
  for (const OperatorWork& one : work.operators) {
    const auto [found, is_new] = places.try_emplace(one.layer, layers.size());
    if (is_new) {
      layers.push_back({.work = {.layer = one.layer}});
      seconds_by_limit.push_back({});
    }
    const OperatorTime time = operator_time(device, one);
    LayerTime& layer = layers[found->second];
    layer.work.add(one);
    layer.seconds += time.seconds;
    seconds_by_limit[found->second][static_cast<std::size_t>(time.limit)] += time.seconds;
  }
  for (std::size_t i = 0; i < layers.size(); ++i) {
    const auto& seconds = seconds_by_limit[i];
    layers[i].limit = static_cast<Limit>(std::ranges::max_element(seconds) - seconds.begin());
  }
  return layers;
}

using namespace description;

namespace {

std::vector<std::string> names_of(std::span<const base::EmbeddedText> profiles) {
  std::vector<std::string> names;
  for (const base::EmbeddedText& profile : profiles) names.emplace_back(profile.name);
  return names;
}

std::string text_of(const std::string& name, std::span<const base::EmbeddedText> profiles) {
  if (is_profile_path(name)) return base::read_text_file(name, kMaxDocumentBytes);
  const auto found = std::ranges::find(profiles, name, &base::EmbeddedText::name);
  if (found != profiles.end()) return std::string(found->text);
  const std::vector<std::string> names = names_of(profiles);
  throw base::InputError(
      {.what = "there is no profile \"" + name + '"',
       .allowed = "expected " + one_of_text(names) + " or the path of a .toml file",
       .suggestion = base::nearest(name, names)});
}

template <class Profile>
Profile read_profile(const std::string& text, const std::string& file) {
  const Value root = parse_document(text, file);
  Report report({file});
  Reading reading{report, {}};
  Profile profile;
  table(Profile::keys()).read(root, {reading, ""}, profile);
  report.throw_if_any();
  return profile;
}

}  // namespace

std::vector<std::string> device_names() { return names_of(embedded_devices()); }
std::vector<std::string> link_names() { return names_of(embedded_links()); }

bool is_profile_path(std::string_view name) {
  return name.contains('/') || name.ends_with(".toml");
}

Fields<NcclRates> NcclRates::keys() {
  Fields<NcclRates> fields;
  fields
      .add(&NcclRates::latency, duration(Zero::kAllowed),
           {.name = "latency", .doc = "latency of one hop of a ring", .required = true})
      .add(&NcclRates::bandwidth, description::bandwidth(),
           {.name = "bandwidth", .doc = "bus bandwidth of a large all-gather", .required = true})
      .add(&NcclRates::switch_reduction, optional(description::bandwidth(), "not supported"),
           {.name = "switch_reduction",
            .doc = "rate at which the switch sums and returns data (NVLink SHARP)"});
  return fields;
}

Fields<NcclTransport> NcclTransport::keys() {
  Fields<NcclTransport> fields;
  fields
      .add(&NcclTransport::direct, flag(),
           {.name = "direct",
            .doc = "whether the link joins the GPUs of one server, as NVLink and PCIe do; "
                   "`nccl.switch_reduction` implies it"})
      .add(&NcclTransport::overhead, duration(Zero::kAllowed),
           {.name = "overhead",
            .doc = "between servers: time that the hosts need for each step of a collective with "
                   "the protocol LL, and for each send"})
      .add(&NcclTransport::ll128, flag(),
           {.name = "ll128", .doc = "between servers: whether NCCL may use the protocol LL128"})
      .add(&NcclTransport::all_to_all_efficiency, number({.least = 0.01, .most = 1}),
           {.name = "all_to_all_efficiency",
            .doc = "between servers: fraction of the bandwidth that a script's all-to-all reaches"})
      .add(&NcclTransport::channels_per_peer, optional(integer<int>(1, 64), "NCCL's own choice"),
           {.name = "channels_per_peer",
            .doc = "between servers: number of channels of a send, as set by "
                   "`NCCL_NCHANNELS_PER_NET_PEER`"});
  return fields;
}

Fields<TcpConfig> TcpConfig::keys() {
  Fields<TcpConfig> fields;
  fields
      .add(&TcpConfig::enabled, or_auto(flag()),
           {.name = "enabled",
            .doc = "whether the link carries TCP; `auto`: as its profile says, and true without "
                   "one"})
      .add(&TcpConfig::headers, or_auto(flag()),
           {.name = "headers",
            .doc = "whether the scenario's bandwidths are line rates, of which headers take 4.4 %; "
                   "false for measured throughputs; `auto`: true unless a profile that `link` "
                   "names gives the bandwidth"})
      .add(&TcpConfig::slow_start_after_idle, flag(),
           {.name = "slow_start_after_idle",
            .doc = "whether an idle connection's congestion window shrinks, as it does by default "
                   "in Linux; false for hosts with `net.ipv4.tcp_slow_start_after_idle = 0` or "
                   "BBR"});
  return fields;
}

Fields<LinkProfile> LinkProfile::keys() {
  Fields<LinkProfile> fields;
  fields
      .add(&LinkProfile::description, any_text(),
           {.name = "description", .doc = "short description of the link", .required = true})
      .add(&LinkProfile::latency, duration(Zero::kAllowed),
           {.name = "latency", .doc = "latency α of a message", .required = true})
      .add(&LinkProfile::bandwidth, description::bandwidth(),
           {.name = "bandwidth",
            .doc = "bandwidth B of one message, as measured by applications",
            .required = true})
      .add(&LinkProfile::port, optional(description::bandwidth(), "equal to `bandwidth`"),
           {.name = "port", .doc = "total bandwidth of a node's port over concurrent messages"})
      .add(&LinkProfile::nccl, optional(table(NcclRates::keys()), "as for single messages"),
           {.name = "nccl", .doc = "performance of NCCL's collectives"})
      .add(&LinkProfile::transport,
           optional(table(NcclTransport::keys()), "a network such as InfiniBand"),
           {.name = "transport", .doc = "how NCCL moves data over the link"})
      .add(&LinkProfile::tcp, flag(), {.name = "tcp", .doc = "whether the link carries TCP"})
      .add(&LinkProfile::sources, list_of(any_text()),
           {.name = "sources", .doc = "sources of the values", .required = true});
  return fields;
}

Device load_device(const std::string& name) {
  return read_profile<Device>(text_of(name, embedded_devices()), name);
}

LinkProfile load_link(const std::string& name) {
  if (name == kAutoLink) return load_link("ethernet-10g");
  return read_profile<LinkProfile>(text_of(name, embedded_links()), name);
}

}  // namespace consim::sim
