// The cluster: its members, who leads, what the replicas hold, where a key lives, and backups.
#include <charconv>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/params.h"
#include "kv/command/requests/admin_requests.h"
#include "kv/command/requests/node_requests.h"

namespace cairn::http {
namespace {

constexpr std::uint64_t kPartitionsEnd = 4096;

/// The number in a path, without signs or leading zeros.
std::optional<std::uint64_t> path_number(std::string_view text) {
  std::uint64_t value = 0;
  const auto end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, value);
  if (parsed.ec != std::errc() || parsed.ptr != end || (text.size() > 1 && text[0] == '0'))
    return std::nullopt;
  return value;
}

struct PromotionShape : kv::FieldListOf<kv::MemberChange> {
  static constexpr std::string_view kName = "Promotion";
  static void list(auto& f, auto& x) { f.json("dry_run", x.dry_run); }
};

struct NewLeaderShape : kv::FieldListOf<std::optional<std::uint64_t>> {
  static constexpr std::string_view kName = "NewLeader";
  static void list(auto& f, auto& x) { f.json("to", x, style::kRequired); }
};

struct HealShape : kv::FieldListOf<kv::StateComparison> {
  static constexpr std::string_view kName = "Heal";
  static void list(auto& f, auto& x) { f.json("node", x.node, style::kRequired); }
};

struct RingShape : kv::FieldListOf<std::pair<std::string, kv::RingView>> {
  static constexpr std::string_view kName = "Ring";
  static void list(auto& f, auto& x) {
    f.json("key", x.first, style::kBytes);
    f.json("partition", x.second.partition);
    f.json("leader", x.second.leader, style::kOrNull);
    f.json("nodes", x.second.nodes);
  }
};

template <class Change>
void ask_for_change(Backend& backend, const Call& call, Change change, const Responder& respond) {
  change.explain = call.explain;
  ask(backend, std::move(change), [respond](const kv::Result<typename Change::Reply>& plan) {
    if (!plan) return answer_error(plan.error(), true, false, respond);
    Response r = reply_response(*plan, json_of(*plan));
    if (plan->change != 0) r.status = 202;
    respond(std::move(r));
  });
}

template <class Change>
void change_cluster(HandlerContext& context, Call&& call, Responder&& respond) {
  Change change;
  if (read_body(call, change, respond))
    ask_for_change(context.backend, call, std::move(change), respond);
}

void promote(HandlerContext& context, Call&& call, Responder&& respond) {
  const auto node = path_number(call.key);
  if (!node) return answer_bad_request(call, "the node's id must be a number", respond);
  kv::MemberChange change{.promote = *node};
  if (read_body_as<PromotionShape>(call, change, respond))
    ask_for_change(context.backend, call, std::move(change), respond);
}

void move_leader(HandlerContext& context, Call&& call, Responder&& respond) {
  const auto partition = path_number(call.key);
  if (!partition || *partition >= kPartitionsEnd)
    return answer_bad_request(call, "the partition must be a number from 0 to 4095", respond);
  std::optional<std::uint64_t> to;
  if (!read_body_as<NewLeaderShape>(call, to, respond)) return;
  if (!to)
    return answer_bad_request(call, "the field \"to\" is missing: which node shall lead?", respond);
  serve(context.backend, call, kv::MoveLeaderRequest{static_cast<std::uint32_t>(*partition), *to},
        std::move(respond), json_of<kv::PartitionLeader>);
}

/// The metadata group has replicas as partitions have.
template <class Shape>
void compare_replica(HandlerContext& context, Call&& call, Responder&& respond) {
  kv::StateComparison wish{.metadata = call.key == "metadata",
                           .heal = std::same_as<Shape, HealShape>};
  const auto partition = wish.metadata ? std::optional<std::uint64_t>(0) : path_number(call.key);
  if (!partition || *partition >= kPartitionsEnd)
    return answer_bad_request(
        call, "the partition must be a number from 0 to 4095, or \"metadata\"", respond);
  wish.partition = static_cast<std::uint32_t>(*partition);
  if (!read_body_as<Shape>(call, wish, respond)) return;
  if (wish.node == 0)
    return answer_bad_request(
        call, "the field \"node\" is missing: whose replica shall be compared?", respond);
  serve(context.backend, call, wish, std::move(respond), json_of<kv::StateReport>);
}

void get_ring(HandlerContext& context, Call&& call, Responder&& respond) {
  answer_json(json_as<RingShape>({call.key, context.backend.ring(call.key)}), respond);
}

class BackupBody final : public BodyStream {
 public:
  BackupBody(std::optional<std::string> first, std::shared_ptr<kv::BackupStream> rest)
      : first_(std::move(first)), rest_(std::move(rest)) {}
  void next(kv::Callback<std::optional<std::string>> done) override {
    if (std::exchange(begun_, true)) return rest_->async_next(std::move(done));
    done(std::move(first_));
  }

 private:
  bool begun_ = false;
  std::optional<std::string> first_;
  const std::shared_ptr<kv::BackupStream> rest_;
};

/// The status waits for the first piece, so that it can still name a partition without a leader.
void get_backup(HandlerContext& context, Call&& call, Responder&& respond) {
  const bool compress = Params(call.query, call.fields).flag("compress");
  context.backend.backup([respond, compress, old = call.http_1_0](
                             kv::Result<std::shared_ptr<kv::BackupStream>> stream) {
    if (!stream) return answer_error(stream.error(), false, false, respond);
    const auto backup = compress ? kv::compressed(*stream) : *stream;
    backup->async_next([respond, old, backup](kv::Result<std::optional<std::string>> first) {
      if (!first) return answer_error(first.error(), false, false, respond);
      Response r;
      r.type = ContentType::kBytes;
      r.stream = std::make_shared<BackupBody>(std::move(*first), backup);
      r.until_close = old;
      respond(std::move(r));
    });
  });
}

void back_up_now(HandlerContext& context, Call&& call, Responder&& respond) {
  serve(context.backend, call, kv::BeginBackupRequest{.by_schedule = true}, std::move(respond),
        json_of<kv::BackupHandle>);
}

void add_partition_routes(std::vector<Route>& routes, const std::vector<Code>& errors) {
  using namespace parameter;
  constexpr Parameter kPartition{
      .name = "p", .type = Type::kSegment, .help = "The number of a partition."};
  constexpr Parameter kGroup{
      .name = "p", .type = Type::kSegment, .help = "A partition, or `metadata`."};
  constexpr Parameter kRingKey{
      .name = "key", .type = Type::kKey, .help = "Any bytes, percent-encoded."};
  constexpr Parameter kCompress{
      .name = "compress", .type = Type::kFlag, .help = "Compress the backup."};
  const std::vector<Route> rows{
      {.method = Method::kPost,
       .path = "/v1/cluster/partitions/{p}/leader",
       .id = "moveLeader",
       .summary = "Hand a partition's leadership to a voter",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = move_leader,
       .parameters = {kPartition},
       .body = body_as<NewLeaderShape>(),
       .answers = {{"The node leads.", schema_of<kv::PartitionLeader>}},
       .errors = errors},
      {.method = Method::kPost,
       .path = "/v1/cluster/partitions/{p}/diff",
       .id = "diff",
       .summary = "Compare a replica with its leader's",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = compare_replica<kv::FieldList<kv::StateComparison>>,
       .parameters = {kGroup},
       .body = body_of<kv::StateComparison>(),
       .answers = {{"What differs.", schema_of<kv::StateReport>}},
       .errors = errors},
      {.method = Method::kPost,
       .path = "/v1/cluster/partitions/{p}/heal",
       .id = "heal",
       .summary = "Make a replica like its leader's",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = compare_replica<HealShape>,
       .parameters = {kGroup},
       .body = body_as<HealShape>(),
       .answers = {{"What differed.", schema_of<kv::StateReport>}},
       .errors = errors},
      {.method = Method::kGet,
       .path = "/v1/ring/{key}",
       .id = "ring",
       .summary = "Show where a key lives",
       .guard = Guard::kInspect,
       .access = Access::kNothing,
       .handler = get_ring,
       .parameters = {kRingKey, kAnyTag},
       .answers = {{"Its partition and nodes.", schema_as<RingShape>}}},
      {.method = Method::kGet,
       .path = "/v1/backup",
       .id = "backup",
       .summary = "Download a backup of all partitions",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = get_backup,
       .parameters = {kCompress, kAnyTag},
       .answers = {{"The backup.", nullptr, 200, ContentType::kBytes}},
       .streams = true},
  };
  routes.insert(routes.end(), rows.begin(), rows.end());
}

}  // namespace

std::vector<Route> member_routes() {
  using namespace parameter;
  constexpr Parameter kNode{.name = "id", .type = Type::kSegment, .help = "The id of a node."};
  const std::vector<RouteAnswer> plan{
      {"The plan of a dry run.", schema_of<kv::MemberPlan>},
      {"The change is in progress.", schema_of<kv::MemberPlan>, 202}};
  const std::vector<Code> refusals{Code::kChangeUnderWay, Code::kQuorumLost,  Code::kUnknownNode,
                                   Code::kMemberExists,   Code::kNotCaughtUp, Code::kUnchanged};
  std::vector<Route> routes{
      {.method = Method::kGet,
       .path = "/v1/cluster",
       .id = "cluster",
       .summary = "Show the nodes and the partitions",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = serve_as_described<kv::ClusterRequest>,
       .parameters = {kAnyTag},
       .answers = {{"The cluster.", schema_of<kv::ClusterView>}}},
      {.method = Method::kPost,
       .path = "/v1/cluster/nodes",
       .id = "changeMembers",
       .summary = "Add, remove or readdress nodes",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = change_cluster<kv::MemberChange>,
       .body = body_of<kv::MemberChange>(),
       .answers = plan,
       .errors = refusals},
      {.method = Method::kPost,
       .path = "/v1/cluster/nodes/{id}/promote",
       .id = "promote",
       .summary = "Give a learner its votes",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = promote,
       .parameters = {kNode},
       .body = body_as<PromotionShape>(RouteBody::Kind::kOptionalJson),
       .answers = plan,
       .errors = refusals},
      {.method = Method::kPost,
       .path = "/v1/cluster/partitions",
       .id = "reshard",
       .summary = "Change the number of partitions",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = change_cluster<kv::ReshardRequest>,
       .body = body_of<kv::ReshardRequest>(),
       .answers = {{"The plan of a dry run.", schema_of<kv::ReshardPlan>},
                   {"The cluster has recorded the number.", schema_of<kv::ReshardPlan>, 202}}},
      {.method = Method::kPost,
       .path = "/v1/node/backup",
       .id = "backUpNow",
       .summary = "Have the node's schedule write and ship a full backup",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = back_up_now,
       .answers = {{"The backup is shipped.", schema_of<kv::BackupHandle>}}},
  };
  add_partition_routes(routes, refusals);
  return routes;
}

}  // namespace cairn::http
