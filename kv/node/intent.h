// The gate's description of a request, for the parts of a node.
#pragma once

#include "kv/access/intent.h"
