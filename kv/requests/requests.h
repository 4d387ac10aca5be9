// All descriptions. Include it only where every kind of request is visited; traits.h is cheaper.
#pragma once

#include "kv/requests/admin_requests.h"
#include "kv/requests/auth_requests.h"
#include "kv/requests/config_requests.h"
#include "kv/requests/data_requests.h"
#include "kv/requests/lease_requests.h"
#include "kv/requests/node_requests.h"
#include "kv/requests/range_requests.h"
#include "kv/requests/txn_requests.h"
