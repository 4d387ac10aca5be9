// Includes every request's description. Use it only to visit all kinds; traits.h is cheaper.
#pragma once

#include "kv/requests/admin_requests.h"
#include "kv/requests/auth_requests.h"
#include "kv/requests/config_requests.h"
#include "kv/requests/data_requests.h"
#include "kv/requests/lease_requests.h"
#include "kv/requests/node_requests.h"
#include "kv/requests/range_requests.h"
#include "kv/requests/txn_requests.h"
