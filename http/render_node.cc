// A node's own status as JSON.
#include "http/json_text.h"
#include "http/render.h"

namespace cairn::http {
namespace {

void append_flag(std::string& out, const char* name, bool on) {
  out += ",\"";
  out += name;
  out += on ? "\":true" : "\":false";
}

void append_peer(std::string& out, const kv::PeerStatus& peer) {
  out += "{\"node\":";
  append_number(out, peer.node);
  out += ",\"address\":";
  append_json_string(out, peer.address);
  append_flag(out, "up", peer.up);
  out += ",\"trouble\":";
  append_json_string(out, peer.trouble);
  out += '}';
}

void append_replica_status(std::string& out, const kv::ReplicaStatus& replica) {
  out += "{\"node\":";
  append_number(out, replica.node);
  append_flag(out, "votes", replica.votes);
  append_flag(out, "up", replica.up);
  out += ",\"behind\":";
  append_number_string(out, replica.behind);
  out += ",\"behind_ms\":";
  append_signed(out, replica.behind_for.count());
  out += '}';
}

void append_led(std::string& out, const kv::LedPartition& led) {
  out += led.metadata ? "{\"id\":\"metadata\"" : "{\"id\":" + std::to_string(led.partition);
  out += ",\"term\":";
  append_number_string(out, led.term);
  out += ",\"failures_tolerated\":";
  append_signed(out, led.failures_tolerated);
  out += ",\"replicas\":";
  append_array(out, led.replicas, append_replica_status);
  out += '}';
}

void append_warning(std::string& out, const kv::NodeWarning& warning) {
  out += "{\"text\":";
  append_json_string(out, warning.text);
  append_flag(out, "urgent", warning.urgent);
  out += '}';
}

void append_disk(std::string& out, const kv::DiskStatus& disk) {
  out += "{\"free_bytes\":";
  append_number_string(out, disk.free_bytes);
  out += ",\"total_bytes\":";
  append_number_string(out, disk.total_bytes);
  append_flag(out, "full", disk.full);
  out += ",\"database_bytes\":";
  append_number_string(out, disk.database_bytes);
  out += ",\"log_bytes\":";
  append_number_string(out, disk.log_bytes);
  out += '}';
}

}  // namespace

std::string render_compaction(const kv::CompactResult& result) {
  std::string out = "{\"bytes_before\":";
  append_number_string(out, result.bytes_before);
  out += ",\"bytes_after\":";
  append_number_string(out, result.bytes_after);
  return out + "}\n";
}

std::string render_status(const kv::NodeStatus& status) {
  std::string out = "{\"node\":";
  append_number(out, status.node);
  out += ",\"version\":";
  append_json_string(out, status.version);
  append_flag(out, "ready", status.not_ready.empty());
  out += ",\"reasons\":";
  append_array(out, status.not_ready,
               [](std::string& to, const std::string& why) { append_json_string(to, why); });
  append_flag(out, "draining", status.draining);
  out += ",\"running_ms\":";
  append_signed(out, status.running_for.count());
  out += ",\"clock_offset_ms\":";
  append_signed(out, status.clock_offset.count());
  out += ",\"disk\":";
  append_disk(out, status.disk);
  out += ",\"peers\":";
  append_array(out, status.peers, append_peer);
  out += ",\"leads\":";
  append_array(out, status.leads, append_led);
  out += ",\"leaderless\":";
  append_array(out, status.leaderless,
               [](std::string& to, std::uint32_t partition) { append_number(to, partition); });
  out += ",\"under_way\":";
  append_array(out, status.under_way,
               [](std::string& to, const std::string& what) { append_json_string(to, what); });
  out += ",\"counts\":{";
  for (const auto& [name, count] : status.counts) {
    if (out.back() != '{') out += ',';
    append_json_string(out, name);
    out += ':';
    append_number_string(out, count);
  }
  out += "},\"feature_level\":";
  append_number(out, status.feature_level);
  out += ",\"feature_level_offered\":";
  append_number(out, status.feature_level_offered);
  if (!status.warnings.empty())
    append_array(out += ",\"warnings\":", status.warnings, append_warning);
  out += "}\n";
  return out;
}

}  // namespace cairn::http
