#include "models/torch/work_counter.h"

#include <ATen/SequenceNumber.h>
#include <ATen/core/Tensor.h>
#include <ATen/record_function.h>

#include <map>
#include <string>
#include <unordered_set>
#include <utility>

#include "models/operator_work.h"

namespace consim::models {
namespace {

struct Frame {
  OperatorCall call;
  std::unordered_set<const void*> storages;  // input storages, to recognize views
  bool covered = false;                      // inside a canonical operator
  bool has_counted = false;                  // whether a nested operator was counted
  std::int64_t first_node = 0;  // the sequence number of the first autograd node made inside
};

// The autograd nodes created by a recurrent operator, which count as one backward operator.
struct RecurrentNodes {
  std::int64_t first = 0, end = 0;  // sequence numbers
  sim::OperatorWork work = {};
  bool counted = false;
};

std::int64_t next_node() { return static_cast<std::int64_t>(at::sequence_number::peek()); }

struct Counter {
  NamedRow parameters = {};
  std::vector<Frame> open = {};
  std::vector<sim::OperatorWork> work = {};
  std::string layer = "input";                      // layer of the current operators
  std::map<std::int64_t, std::string> layers = {};  // by sequence number
  int backward_depth = 0;                           // number of running backward functions
  std::vector<RecurrentNodes> recurrent = {};
  bool in_recurrent = false;  // until the next node starts: autograd adds gradients in between

  void enter_layer_of(const at::Tensor& tensor) {
    const auto* at = static_cast<const float*>(tensor.data_ptr());
    const float* begin = parameters.numbers.data();
    if (backward_depth > 0 || at < begin || at >= begin + parameters.numbers.size()) return;
    for (const sim::ParameterBlock& block : parameters.blocks)
      if (at - begin >= block.offset && at - begin < block.offset + block.size)
        layer = block.name.substr(0, block.name.rfind('.'));
  }

  // Autograd gives a function of the backward pass the sequence number of its forward operator.
  // AccumulateGrad has none, so it counts for the layer before it.
  void enter_backward(std::int64_t number) {
    ++backward_depth;
    const auto known = layers.find(number);
    if (known != layers.end()) layer = known->second;
    in_recurrent = false;
    for (RecurrentNodes& nodes : recurrent) {
      if (number < nodes.first || number >= nodes.end) continue;
      in_recurrent = true;
      layer = nodes.work.layer;
      if (!std::exchange(nodes.counted, true)) work.push_back(nodes.work);
    }
  }

  void expect_backward_of(Frame frame) {
    frame.call.name += "_backward";
    recurrent.push_back(
        {.first = frame.first_node, .end = next_node(), .work = operator_work(frame.call)});
    recurrent.back().work.layer = layer;
  }
};

// RecordFunction accepts only plain function pointers, so they find the thread's counter here.
thread_local Counter* active = nullptr;

TensorShape shape_of(const at::Tensor& tensor) {
  TensorShape shape{.sizes = tensor.sizes().vec(), .elements = tensor.numel(), .bytes = 0};
  shape.bytes =
      std::min<std::int64_t>(tensor.numel() * static_cast<std::int64_t>(tensor.element_size()),
                             static_cast<std::int64_t>(tensor.storage().nbytes()));
  return shape;
}

template <class Use>
void for_each_tensor(const c10::IValue& value, const Use& use) {
  if (value.isTensor() && value.toTensor().defined()) use(value.toTensor());
  if (value.isTensorList())
    for (const at::Tensor& tensor : value.toTensorVector()) use(tensor);
}

// TorchScript's interpreter passes its whole stack, which has the operator's own values on top.
std::span<const c10::IValue> top(std::span<const c10::IValue> stack, std::size_t count) {
  return stack.last(std::min(count, stack.size()));
}

std::span<const c10::IValue> inputs_of(const at::RecordFunction& function) {
  return top({function.inputs().data(), function.inputs().size()}, function.num_inputs());
}

bool requires_grad(const c10::IValue& value) {
  bool any = false;
  for_each_tensor(value, [&](const at::Tensor& tensor) { any |= tensor.requires_grad(); });
  return any;
}

void read_options(const at::RecordFunction& function, OperatorCall& call) {
  const auto arguments = inputs_of(function);
  if (call.name == "aten::convolution_backward") {
    const auto mask = arguments.back().toBoolList();
    for (std::size_t i = 0; i < 3; ++i) call.output_mask[i] = mask.get(i);
    call.transposed = arguments[7].toBool();
  } else if (call.name == "aten::convolution") {
    call.transposed = arguments[6].toBool();
  } else if (is_recurrent(call.name)) {
    const std::size_t state = call.inputs[1].sizes.size() == 1 ? 2 : 1;  // after batch sizes
    call.output_mask = {requires_grad(arguments[0]), requires_grad(arguments[state]),
                        requires_grad(arguments[state + 1])};
  } else if (call.name == "aten::native_batch_norm") {
    call.training = arguments[5].toBool();
  } else if (arguments.size() > 2 && arguments[2].isScalar()) {
    call.scaled = arguments[2].toScalar().toDouble() != 1.0;
  }
}

std::unique_ptr<at::ObserverContext> on_start(const at::RecordFunction& function) {
  if (active == nullptr) return nullptr;
  if (function.scope() == at::RecordScope::BACKWARD_FUNCTION) {
    active->enter_backward(function.seqNr());
    return nullptr;
  }
  Frame frame;
  frame.call.name = function.name();
  frame.first_node = next_node();
  if (!active->open.empty()) {
    const Frame& outer = active->open.back();
    frame.covered = outer.covered || is_canonical(outer.call.name);
  }
  // The autograd engine opens its frame for a node before we know whether the node is recurrent.
  frame.covered |= active->in_recurrent && frame.call.name.starts_with("aten::");
  if (!frame.covered) {
    std::unordered_set<const void*> read;  // a tensor passed twice is read once
    for (const c10::IValue& value : inputs_of(function))
      for_each_tensor(value, [&](const at::Tensor& tensor) {
        frame.call.inputs.push_back(shape_of(tensor));
        if (!read.insert(tensor.data_ptr()).second) frame.call.inputs.back().bytes = 0;
        frame.storages.insert(tensor.storage().unsafeGetStorageImpl());
        active->enter_layer_of(tensor);
      });
    if (active->backward_depth == 0 && function.seqNr() >= 0)
      active->layers[function.seqNr()] = active->layer;
    if (is_canonical(frame.call.name)) read_options(function, frame.call);
  }
  active->open.push_back(std::move(frame));
  return nullptr;
}

bool makes_empty_memory(const std::string& name) {
  return name.starts_with("aten::empty") || name.starts_with("aten::new_empty") ||
         name == "aten::resize_";
}

// An operator does no work if it returns no tensor, a view, or uninitialized memory.
bool does_work(const Frame& frame, bool makes_views) {
  return !frame.call.outputs.empty() && !makes_views && !makes_empty_memory(frame.call.name);
}

void on_end(const at::RecordFunction& function, at::ObserverContext*) {
  if (active == nullptr) return;
  if (function.scope() == at::RecordScope::BACKWARD_FUNCTION) {
    --active->backward_depth;
    return;
  }
  if (active->open.empty()) return;
  Frame frame = std::move(active->open.back());
  active->open.pop_back();
  if (frame.covered) return;
  bool makes_views = false;
  for (const c10::IValue& value : top(function.outputs(), function.num_outputs()))
    for_each_tensor(value, [&](const at::Tensor& tensor) {
      frame.call.outputs.push_back(shape_of(tensor));
      makes_views |= frame.storages.contains(tensor.storage().unsafeGetStorageImpl());
    });
  const bool canonical = is_canonical(frame.call.name);
  if (canonical || (!frame.has_counted && does_work(frame, makes_views))) {
    active->work.push_back(operator_work(frame.call));
    active->work.back().layer = active->layer;
    frame.has_counted = true;
    if (is_recurrent(frame.call.name)) active->expect_backward_of(frame);
  }
  if (frame.has_counted && !active->open.empty()) active->open.back().has_counted = true;
}

// Scope guard that removes the hook and resets the thread's counter, even if `run` throws.
class Recording {
 public:
  explicit Recording(Counter& counter)
      : handle_(at::addThreadLocalCallback(
            at::RecordFunctionCallback(on_start, on_end)
                .needsInputs(true)
                .needsOutputs(true)
                .scopes({at::RecordScope::FUNCTION, at::RecordScope::BACKWARD_FUNCTION}))) {
    CONSIM_ASSERT(active == nullptr);
    active = &counter;
  }
  ~Recording() {
    active = nullptr;
    at::removeCallback(handle_);
  }
  Recording(const Recording&) = delete;
  Recording& operator=(const Recording&) = delete;

 private:
  at::CallbackHandle handle_;
};

}  // namespace

std::vector<sim::OperatorWork> count_work(const std::function<void()>& run,
                                          const NamedRow& parameters) {
  Counter counter{.parameters = parameters};
  {
    const Recording recording(counter);
    run();
  }
  CONSIM_ASSERT(counter.open.empty(), counter.open.size());
  return std::move(counter.work);
}

bool is_counting_work() { return active != nullptr; }

}  // namespace consim::models
