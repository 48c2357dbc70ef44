// Drives the engine with the calls of external programs, one per node, such as the ranks of a
// torch.distributed script.
//
// The programs run ahead, and submit their calls in program order. The replay executes them in
// simulated order, and pauses when it lacks the next call of a node. Times and answers therefore
// don't depend on how the submissions of different nodes interleave.
//
//   Replay replay(cluster);
//   replay.submit(0, Replay::Work{12ms});
//   replay.submit(0, Replay::PostSend{.request = 0, .to = 1, .size = {1024}});
//   replay.submit(0, Replay::Wait{0});
//   replay.advance();                  // kNeedsCalls, since node 1 has submitted nothing
//
// Communication is nonblocking. A node posts a request under a new number, and may wait for it
// once. A message starts when both its send and its receive are posted, and completes both when it
// has arrived; over TCP, gloo's send is complete once it is in the socket's buffer. As in MPI, it
// matches the earliest receive on its channel that accepts the sender. On a fabric, a receive from
// any source takes the message whose first byte would arrive first, counting from the send. That is
// decided at this arrival, which doesn't delay the message.
//
// gloo sends a message only after the receiver's notice. If the receiver has a message to the same
// peer under way when it posts the receive, the notice arrives only with that message. So if both
// ranks send before they receive, the two directions take turns; the rank that posts second counts
// as late, however little, since real ranks soon drift apart and then stay so.
//
// A collective starts when all members have posted it and its group's queue has room. Concurrent
// collectives share the links, also those of different groups (link_schedule.h).
//
// A GPU's host runs ahead of its device, and may have enqueued a collective on another stream while
// earlier work was still running. Such a collective counts as posted `lead` earlier. It still can't
// end before its last member reaches the call, and activities show only the part after that.
//
// Requires valid nodes, no permanent message loss, and that the members of a group post the same
// collectives in the same order. Complexity: O(log pending) per call, plus O(unmatched requests of
// the channel) per message.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "sim/cluster/link_schedule.h"
#include "sim/kernel/engine.h"

namespace consim::sim {

class Replay final : private Algorithm, private Observer {
 public:
  using Request = std::uint32_t;
  static constexpr NodeId kAnySource = -1;

  struct Work {
    base::Duration duration;
  };
  struct Sleep {
    base::Duration duration;
  };
  struct PostSend {
    Request request = 0;
    NodeId to = 0;
    int channel = 0;
    base::Bytes size = {};
    SendLibrary library = {};
  };
  struct PostReceive {
    Request request = 0;
    NodeId from = kAnySource;
    int channel = 0;
  };
  struct PostCollective {
    Request request = 0;
    int group = 0;  ///< from add_group
    GroupOperation operation = GroupOperation::kBarrier;
    int root = 0;                          ///< index in the group
    std::vector<std::int64_t> bytes = {};  ///< the node's row of GroupCall::bytes
    bool is_nccl = false;
    base::Duration lead = {};
    std::vector<Request> after = {};  ///< the node's collectives in other groups that precede it
    bool is_gloo = false;
  };
  struct Wait {
    Request request = 0;
  };
  struct Poll {
    Request request = 0;
  };
  struct ReadClock {};
  /// Asks when the node reaches this point. Later activities belong to `step`.
  struct Mark {
    std::uint32_t step = 0;
  };
  struct Exit {};
  using Call = std::variant<Work, Sleep, PostSend, PostReceive, PostCollective, Wait, Poll,
                            ReadClock, Mark, Exit>;

  /// Answers come in simulated order, except that clock readings come as soon as they are known.
  struct Answer {
    enum class To : std::uint8_t {
      kClock,
      kPoll,       ///< `value` is 1 if the request is complete
      kAnySource,  ///< `value` is the sender that matches `request`
      kMark        ///< `value` is the bytes that all nodes have sent
    };
    To to = To::kClock;
    NodeId node = 0;
    base::Time time = {};
    std::int64_t value = 0;
    Request request = 0;
  };
  enum class State : std::uint8_t { kNeedsCalls, kFinished, kDeadlocked, kTimeExhausted };

  /// Keeps a reference to the cluster. `activities` and `path` may be null.
  explicit Replay(const Cluster& cluster, ActivityObserver* activities = nullptr,
                  CriticalPath* path = nullptr);

  int add_group(std::vector<NodeId> members);
  void submit(NodeId node, Call call);
  /// Simulates as far as the submitted calls allow.
  State advance();
  /// After kNeedsCalls, lets the simulation continue without the node that lacks a call, unless
  /// that is `needed`. The node idles until its next call is submitted. Returns whether there is
  /// one.
  bool park_other_than(NodeId needed);
  std::vector<Answer> take_answers() { return std::exchange(answers_, {}); }

  /// Returns the request that the node is blocked on, if any.
  std::optional<Request> awaited(NodeId node) { return at(node).awaited; }
  struct GroupUse {
    std::vector<NodeId> members = {};
    AllReduce kind = AllReduce::kRing;  ///< see GroupCost
    base::Duration time = {};
  };
  /// Returns the group that has spent the most time in collectives of one kind.
  GroupUse busiest_group() const;
  const Engine& engine() const { return engine_; }

 private:
  struct Completion {
    base::Time time;
    bool has_happened = false;
  };
  struct Program {
    std::deque<Call> calls;
    std::map<Request, Completion> completions;  ///< known ends of requests not yet waited for
    std::optional<Request> awaited;
    std::set<Request> unstarted;  ///< collectives
    bool is_parked = false;
    std::uint32_t step = 0;
    std::size_t foreseen = 0;  ///< number of `calls` whose end is known: see look_ahead
    base::Time foreseen_end = base::kStart;
  };
  struct Message {
    NodeId from = 0;
    std::uint32_t step = 0;
    PostSend send;
    base::Time posted, arrival;  ///< the latter is when a receive from any source may take it
    NodeId last = 0;             ///< the node whose call has matched it
    base::Time notice = {};      ///< when its receive was posted
  };
  struct Receive : PostReceive {
    base::Time posted;
    std::optional<Request> behind;  ///< the receiver's last message to the sender, if under way
  };
  /// The unmatched requests of one receiver and channel, in the order of posting.
  struct Mailbox {
    std::deque<Message> sends;
    std::deque<Receive> receives;
  };
  /// A member's call of a collective that hasn't started.
  struct Posted {
    std::uint32_t step = 0;
    base::Time ready;
    PostCollective call;
  };
  struct Cost : GroupCost {
    LinkLoads loads = {};
  };
  struct Group;
  struct Starting {
    Group* group = nullptr;
    CollectiveQueue* queue = nullptr;
    std::vector<Tag> tags = {};
    base::Time time = {};
    Cost cost = {};
  };
  struct Group {
    std::vector<NodeId> members;
    std::map<NodeId, std::deque<Posted>> posted = {};
    std::map<GroupCall, Cost> costs = {};  ///< a cache
    CollectiveQueue gloo = CollectiveQueue(AllReduce::kGloo);
    CollectiveQueue serial = CollectiveQueue();  ///< of other backends
    std::map<AllReduce, base::Duration> busy = {};
    NodeId last = 0;  ///< the member that has posted last
  };

  // These return whether the node continues with its next call at once.
  bool execute(NodeId node, const Work& call);
  bool execute(NodeId node, const Sleep& call);
  bool execute(NodeId node, const PostSend& call);
  bool execute(NodeId node, const PostReceive& call);
  bool execute(NodeId node, const PostCollective& call);
  bool execute(NodeId node, const Wait& call);
  bool execute(NodeId node, const Poll& call);
  bool execute(NodeId node, const ReadClock& call);
  bool execute(NodeId node, const Mark& call);
  bool execute(NodeId node, const Exit& call);
  void act_for(NodeId node);
  void match(NodeId caller, NodeId receiver, int channel);
  void take(Message message, const Receive& receive, NodeId caller);
  void start(const Message& message);
  void has_arrived(NodeId receiver, NodeId sender, Request request);
  void start_messages();
  const Cost& cost_of(Group& group, const GroupCall& call);
  bool can_start(const Group& group);
  void start_collectives();
  Starting take_next(Group& group);
  void run(Starting& collective);
  void complete(NodeId node, Request request);
  bool is_complete(NodeId node, Request request);
  void look_ahead(NodeId node);
  Program& at(NodeId node) { return programs_.at(static_cast<std::size_t>(node)); }

  // The programs have their own steps, and no checkpoints.
  void on(NodeId node, const Payload& event, Outbox&) override;
  StepRange steps() const override { return {}; }
  void begin_step(NodeId, std::uint32_t, Outbox&) override {}
  bool on_step_end(const StepEnd&) override { return false; }
  void save(base::Saver&) override { CONSIM_ASSERT(false); }
  void load(base::Loader&) override { CONSIM_ASSERT(false); }

  const Cluster& cluster_;
  CriticalPath* path_;
  Engine engine_;
  bool looks_ahead_;
  std::vector<Program> programs_;
  std::deque<NodeId> ready_;  ///< nodes that execute their next call at the current time
  int exited_ = 0;
  std::map<std::pair<NodeId, int>, Mailbox> mailboxes_;
  std::vector<Message> matched_;                            ///< about to start
  std::map<std::pair<NodeId, Request>, Request> receives_;  ///< by the sender and its request
  std::map<std::pair<NodeId, NodeId>, Request> sending_;  ///< the last matched send of a connection
  /// The messages whose notices follow another one, by its sender and its request.
  std::multimap<std::pair<NodeId, Request>, Message> unnoticed_;
  /// The sends under way that have a timer, and whether it has completed them.
  std::map<std::pair<NodeId, Request>, bool> buffered_;
  std::vector<Group> groups_;
  LinkSchedule links_;
  std::set<std::size_t> full_groups_;  ///< whose members have all posted their next collective
  std::vector<Answer> answers_;
};

}  // namespace consim::sim
