// Runs a synchronous algorithm on a quadratic without noise, and gives the nodes' variables as
// matrices after each step.
//
//   const models::Quadratic learner = hills(8);                          // curvature kCurvature
//   RuleRun run(learner, {.w = w, .make = make, .rate = 0.3, .steps = 50});
//   run.train([&](std::uint32_t step) { run.rows(sim::kModel); });       // n × d
#pragma once

#include <Eigen/Core>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "models/quadratic.h"
#include "sim/algorithms/rule.h"
#include "sim/cluster/nodes/disturbances.h"
#include "sim/learning/optimizers/optimizer.h"
#include "topologies/mixing_matrix.h"

namespace consim::tests {

inline constexpr double kCurvature = 0.7;
inline constexpr std::uint64_t kClusterSeed = 4;

/// Nodes with different minima and different starts.
models::Quadratic hills(int nodes);

topologies::MixingSequence mixing_of(const std::string& spec);

Eigen::MatrixXd dense_matrix(const topologies::MixingMatrix& w);

struct RuleSetting {
  const topologies::MixingSequence& w;
  std::function<std::unique_ptr<const sim::Rule>(sim::Variables&)> make;
  double rate = 0.1;
  std::uint32_t steps = 1;
  sim::Optimizer optimizer = {};
  sim::Loss loss = {};  ///< of the first phase, in all
};

/// The two graphs on which rules are tested: regular, with negative eigenvalues, and irregular.
inline const auto kGraphs = boost::unit_test::data::make(
    {"ring:n=8", "barabasi_albert:n=8,attachments=2,mixing=lazy_metropolis"});

/// Makes the rule of a scenario's configuration.
template <class Config>
std::function<std::unique_ptr<const sim::Rule>(sim::Variables&)> rule(const Config& config) {
  return [=](sim::Variables& variables) { return config.make(variables); };
}

class RuleRun {
 public:
  /// `later`: phases after the first, with its optimizer and learning rate.
  RuleRun(const sim::Learner& learner, const RuleSetting& setting,
          const std::vector<RuleSetting>& later = {});
  ~RuleRun();

  /// `after`: called when all nodes have ended a step and none has come farther.
  void train(const std::function<void(std::uint32_t step)>& after = {});
  Eigen::MatrixXd rows(sim::Variable variable);

  sim::Variables variables;
  std::int64_t bytes_sent = 0;  ///< with 100 for each variable

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

/// The nodes' minima, n × d.
Eigen::MatrixXd minima_of(const models::Quadratic& learner);

/// Where D-SGD's nodes tend to, with c = ηh: X = W (X − c (X − B)).
Eigen::MatrixXd fixed_point(const Eigen::MatrixXd& w, double c, const models::Quadratic& learner);

}  // namespace consim::tests
