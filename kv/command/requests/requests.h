// Includes every request's description. Use it only to visit all kinds; traits.h is cheaper.
#pragma once

#include "kv/command/requests/admin_requests.h"
#include "kv/command/requests/auth_requests.h"
#include "kv/command/requests/config_requests.h"
#include "kv/command/requests/data_requests.h"
#include "kv/command/requests/lease_requests.h"
#include "kv/command/requests/node_requests.h"
#include "kv/command/requests/range_requests.h"
#include "kv/command/requests/txn_requests.h"
