#include "sim/learning/learner/remote_worker.h"

#include <initializer_list>
#include <type_traits>
#include <utility>
#include <vector>

namespace consim::sim {
namespace {

enum class Call : std::uint8_t {
  kGradient,
  kHalfGradient,
  kStatistics,
  kEvaluate,
  kSampleGradient,
  kHessianProduct,
  kEnd
};

/// Request header, followed by parameters, buffers and, for a Hessian-vector product, the vector.
struct Request {
  Call call = Call::kEnd;
  Split split = Split::kTrain;
  NodeId node = 0;
  std::int64_t place = 0;  ///< a step, or the index of a part of the samples
};

/// Reply header, followed by the call's output rows. Stop polls, sent before the reply, use it too.
struct Answer {
  bool is_question = false;
  double loss = 0;
  std::int64_t samples = 0;
  double correct = 0, among_5 = 0;  ///< the rest of a Score
  base::BleuCounts translations = {};
};
static_assert(std::is_trivially_copyable_v<Request> && std::is_trivially_copyable_v<Answer>);

Answer answer_with(const Score& score) {
  return {false, score.loss, score.samples, score.correct, score.among_5, score.translations};
}

std::span<const std::byte> bytes_of(ConstRow row) {
  return {static_cast<const std::byte*>(row.data()),
          static_cast<std::size_t>(row.size()) * size_of(row.scalar())};
}

void send(Link& link, std::initializer_list<ConstRow> rows) {
  for (const ConstRow& row : rows)
    if (row.size() > 0) link.send(bytes_of(row));
}

void receive(Link& link, std::initializer_list<Row> rows) {
  for (const Row& row : rows)
    if (row.size() > 0) link.receive({static_cast<std::byte*>(row.data()), bytes_of(row).size()});
}

class RemoteWorker final : public LearnerWorker {
 public:
  explicit RemoteWorker(Link& link) : link_(link) {}
  ~RemoteWorker() override { link_.send_value(Request{}); }
  void end_early_if(IsStopped is_stopped) override { is_stopped_ = std::move(is_stopped); }

  double loss_and_gradient(BatchPlace place, ConstRow parameters, Row buffers,
                           Row gradient) override {
    const Answer answer = ask({.call = Call::kGradient, .node = place.node, .place = place.step},
                              {parameters, buffers});
    receive(link_, {gradient, buffers});
    return answer.loss;
  }
  void half_gradient(BatchPlace place, ConstRow parameters, Row buffers, Row gradient) override {
    ask({.call = Call::kHalfGradient, .node = place.node, .place = place.step},
        {parameters, buffers});
    receive(link_, {gradient, buffers});
  }
  void statistics(std::int64_t part, ConstRow parameters, Row buffers) override {
    ask({.call = Call::kStatistics, .place = part}, {parameters, buffers});
    receive(link_, {buffers});
  }
  Score evaluate(Split split, std::int64_t part, ConstRow parameters, ConstRow buffers) override {
    const Answer got =
        ask({.call = Call::kEvaluate, .split = split, .place = part}, {parameters, buffers});
    return {got.loss, got.correct, got.among_5, got.samples, got.translations};
  }
  std::int64_t sample_gradient(std::int64_t part, ConstRow parameters, ConstRow buffers,
                               Row gradient) override {
    const Answer answer =
        ask({.call = Call::kSampleGradient, .place = part}, {parameters, buffers});
    receive(link_, {gradient});
    return answer.samples;
  }
  std::int64_t hessian_product(std::int64_t part, ConstRow parameters, ConstRow buffers,
                               Row vector) override {
    const Answer answer =
        ask({.call = Call::kHessianProduct, .place = part}, {parameters, buffers, vector});
    receive(link_, {vector});
    return answer.samples;
  }

 private:
  Answer ask(const Request& request, std::initializer_list<ConstRow> rows) {
    link_.send_value(request);
    send(link_, rows);
    for (;;) {
      const auto answer = link_.receive_value<Answer>();
      if (!answer.is_question) return answer;
      link_.send_value(is_stopped_());
    }
  }

  Link& link_;
  IsStopped is_stopped_ = never_stopped;
};

/// A row that owns its memory.
struct OwnRow {
  OwnRow(Scalar scalar, std::int64_t size)
      : bytes(static_cast<std::size_t>(size) * size_of(scalar)), row(scalar, bytes.data(), size) {}
  std::vector<std::byte> bytes;
  Row row;
};

}  // namespace

std::unique_ptr<LearnerWorker> make_remote_worker(Link& link) {
  return std::make_unique<RemoteWorker>(link);
}

void serve(LearnerWorker& worker, const ParameterLayout& layout, Link& link) {
  const OwnRow own_parameters(layout.scalar, layout.dimension);
  const OwnRow own_buffers(layout.scalar, layout.buffers);
  const OwnRow own_vector(layout.scalar, layout.dimension);
  const Row x = own_parameters.row, buffers = own_buffers.row, vector = own_vector.row;
  worker.end_early_if([&] {
    link.send_value(Answer{.is_question = true});
    return link.receive_value<bool>();
  });
  const auto answer = [&](const Answer& found, std::initializer_list<ConstRow> rows) {
    link.send_value(found);
    send(link, rows);
  };
  for (;;) {
    const auto [call, split, node, place] = link.receive_value<Request>();
    if (call == Call::kEnd) return;
    receive(link, {x, buffers});
    switch (call) {
      case Call::kGradient: {
        const double loss = worker.loss_and_gradient({node, place}, x, buffers, vector);
        answer({.loss = loss}, {vector, buffers});
        break;
      }
      case Call::kHalfGradient:
        worker.half_gradient({node, place}, x, buffers, vector);
        answer({}, {vector, buffers});
        break;
      case Call::kStatistics:
        worker.statistics(place, x, buffers);
        answer({}, {buffers});
        break;
      case Call::kEvaluate:
        answer(answer_with(worker.evaluate(split, place, x, buffers)), {});
        break;
      case Call::kSampleGradient: {
        const std::int64_t samples = worker.sample_gradient(place, x, buffers, vector);
        answer({.samples = samples}, {vector});
        break;
      }
      case Call::kHessianProduct: {
        receive(link, {vector});
        const std::int64_t samples = worker.hessian_product(place, x, buffers, vector);
        answer({.samples = samples}, {vector});
        break;
      }
      case Call::kEnd:
        break;
    }
  }
}

}  // namespace consim::sim
