#include "models/torch/thread_arguments.h"

#include <ATen/CPUGeneratorImpl.h>
#include <ATen/Context.h>
#include <ATen/TensorOperators.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <ATen/ops/empty_like.h>
#include <torch/library.h>

#include <algorithm>

#include "base/check.h"

namespace consim::models {
namespace {

thread_local at::Generator own_generator;
thread_local bool own_was_used;

// Replaces the GPU dropout operator, which accepts no generator. Arguments: x, p, and the training
// flag. Results: x after dropout, and the mask of kept elements.
void drop_out(const c10::OperatorHandle&, torch::jit::Stack* stack) {
  const auto arguments = torch::jit::pop(*stack, 3);
  const at::Tensor& x = arguments[0].toTensor();
  const bool drops = arguments[2].isNone() || arguments[2].toBool();
  const double p = drops ? arguments[1].toDouble() : 0;
  const at::Tensor kept = at::empty_like(x).bernoulli_(1 - p);
  torch::jit::push(*stack, x * kept / (1 - p), kept.to(at::kBool));
}

// Each override has a dispatch key that LibTorch doesn't use. On threads that enable the key,
// operator calls are intercepted first.
struct Generator {
  static constexpr auto kKey = c10::DispatchKey::TESTING_ONLY_GenericMode;
  static constexpr const char* kArgument = "generator";
  static void set(c10::IValue& value) {
    if (!value.isNone()) return;
    value = own_generator;
    own_was_used = true;
  }
  static void add_to(torch::Library& operators) {
    operators.impl("native_dropout", torch::CppFunction::makeFromBoxedFunction<&drop_out>());
  }
};

struct Momentum {
  static constexpr auto kKey = c10::DispatchKey::TESTING_ONLY_GenericWrapper;
  static constexpr const char* kArgument = "momentum";
  static void set(c10::IValue& value) { value = 1.0; }
  static void add_to(torch::Library&) {}
};

template <class Argument>
void call_with_own(const c10::OperatorHandle& call, c10::DispatchKeySet keys,
                   torch::jit::Stack* stack) {
  const auto& arguments = call.schema().arguments();
  const std::size_t first = stack->size() - arguments.size();
  for (std::size_t i = 0; i < arguments.size(); ++i)
    if (arguments[i].name() == Argument::kArgument) Argument::set((*stack)[first + i]);
  call.redispatchBoxed(keys & c10::DispatchKeySet(c10::DispatchKeySet::FULL_AFTER, Argument::kKey),
                       stack);
}

// Registers the override for every LibTorch operator that has the argument.
template <class Argument>
class Interception {
 public:
  Interception()
      : others_(torch::Library::IMPL, "_", Argument::kKey, __FILE__, __LINE__),
        concerned_(torch::Library::IMPL, "aten", Argument::kKey, __FILE__, __LINE__) {
    others_.fallback(torch::CppFunction::makeFallthrough());
    const auto is_it = [](const c10::Argument& one) { return one.name() == Argument::kArgument; };
    auto& dispatcher = c10::Dispatcher::singleton();
    for (const c10::OperatorName& name : dispatcher.getAllOpNames())
      if (const auto call = dispatcher.findSchema(name);
          call && name.name.starts_with("aten::") &&
          std::ranges::any_of(call->schema().arguments(), is_it))
        concerned_.impl(c10::toString(name).c_str(),
                        torch::CppFunction::makeFromBoxedFunction<&call_with_own<Argument>>());
    Argument::add_to(concerned_);
  }

  static c10::DispatchKey key() {
    static const Interception once;
    return Argument::kKey;
  }

 private:
  torch::Library others_, concerned_;
};

}  // namespace

GeneratorGuard::GeneratorGuard(std::uint64_t seed, at::Device device)
    : guard_(Interception<Generator>::key()) {
  CONSIM_ASSERT(!own_generator.defined());
  own_was_used = false;
  if (device.is_cpu()) {
    own_generator = at::detail::createCPUGenerator(seed);
    return;
  }
  own_generator = at::globalContext().defaultGenerator(device).clone();
  own_generator.set_current_seed(seed);
}

GeneratorGuard::~GeneratorGuard() { own_generator = {}; }

bool GeneratorGuard::was_used() const { return own_was_used; }

BatchStatisticsGuard::BatchStatisticsGuard() : guard_(Interception<Momentum>::key()) {}

}  // namespace consim::models
