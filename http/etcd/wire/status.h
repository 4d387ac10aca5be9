// gRPC's status codes, and etcd's errors. Clients recognise an error by its whole text.
#pragma once

#include <string>
#include <string_view>

namespace cairn::http::etcd::wire {

enum class Code {
  kOk = 0,
  kCanceled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};

struct Status {
  Code code = Code::kOk;
  std::string message;

  [[nodiscard]] bool ok() const { return code == Code::kOk; }
  friend bool operator==(const Status&, const Status&) = default;
};

/// One of etcd's errors. It converts to a Status, and so compares with one.
struct KnownError {
  Code code;
  std::string_view message;

  operator Status() const { return {code, std::string(message)}; }
};

namespace errors {
inline constexpr KnownError kCompacted{Code::kOutOfRange,
                                       "etcdserver: mvcc: required revision has been compacted"};
inline constexpr KnownError kFutureRevision{
    Code::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"};
inline constexpr KnownError kEmptyKey{Code::kInvalidArgument, "etcdserver: key is not provided"};
inline constexpr KnownError kKeyNotFound{Code::kInvalidArgument, "etcdserver: key not found"};
inline constexpr KnownError kValueProvided{Code::kInvalidArgument, "etcdserver: value is provided"};
inline constexpr KnownError kLeaseProvided{Code::kInvalidArgument, "etcdserver: lease is provided"};
inline constexpr KnownError kRequestTooLarge{Code::kInvalidArgument,
                                             "etcdserver: request is too large"};
inline constexpr KnownError kTooManyOperations{Code::kInvalidArgument,
                                               "etcdserver: too many operations in txn request"};
inline constexpr KnownError kDuplicateKey{Code::kInvalidArgument,
                                          "etcdserver: duplicate key given in txn request"};
inline constexpr KnownError kLeaseNotFound{Code::kNotFound,
                                           "etcdserver: requested lease not found"};
inline constexpr KnownError kLeaseExists{Code::kFailedPrecondition,
                                         "etcdserver: lease already exists"};
inline constexpr KnownError kLeaseTtlTooLarge{Code::kOutOfRange, "etcdserver: too large lease TTL"};
inline constexpr KnownError kNoLeader{Code::kUnavailable, "etcdserver: no leader"};
inline constexpr KnownError kLeaderChanged{Code::kUnavailable, "etcdserver: leader changed"};
inline constexpr KnownError kTimedOut{Code::kUnavailable, "etcdserver: request timed out"};
inline constexpr KnownError kStopped{Code::kUnavailable, "etcdserver: server stopped"};
inline constexpr KnownError kNotLeader{Code::kFailedPrecondition, "etcdserver: not leader"};
inline constexpr KnownError kBadLeaderTransferee{Code::kFailedPrecondition,
                                                 "etcdserver: bad leader transferee"};
inline constexpr KnownError kCorrupt{Code::kDataLoss, "etcdserver: corrupt cluster"};
inline constexpr KnownError kTooManyRequests{Code::kResourceExhausted,
                                             "etcdserver: too many requests"};
inline constexpr KnownError kNoSpace{Code::kResourceExhausted,
                                     "etcdserver: mvcc: database space exceeded"};
inline constexpr KnownError kUserEmpty{Code::kInvalidArgument, "etcdserver: user name is empty"};
inline constexpr KnownError kAuthFailed{
    Code::kInvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
inline constexpr KnownError kInvalidAuthToken{Code::kUnauthenticated,
                                              "etcdserver: invalid auth token"};
inline constexpr KnownError kPermissionDenied{Code::kPermissionDenied,
                                              "etcdserver: permission denied"};
inline constexpr KnownError kAuthNotEnabled{Code::kFailedPrecondition,
                                            "etcdserver: authentication is not enabled"};
inline constexpr KnownError kElectionNotLeader{Code::kUnknown, "election: not leader"};
inline constexpr KnownError kElectionNoLeader{Code::kUnknown, "election: no leader"};
inline constexpr KnownError kMissingLeaderKey{Code::kUnknown, "\"leader\" field must be provided"};
}  // namespace errors

/// Returns the name that Go's gRPC gives it, such as "NotFound".
[[nodiscard]] const char* name_of(Code code);
/// Returns the HTTP status that the JSON gateway answers with.
[[nodiscard]] int http_status_of(Code code);

/// Appends the body of a failed JSON call, with the members of etcd 3.4 and of later versions.
void append_json_error(std::string& out, const Status& status);
/// Appends the last line of a JSON stream that fails after it has begun.
void append_json_stream_error(std::string& out, const Status& status);

}  // namespace cairn::http::etcd::wire
