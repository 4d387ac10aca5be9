// <windows.h> without its macro `near`, which is a name in Cairn's code.
#pragma once

#include <windows.h>

#undef near
#undef NEAR
#define NEAR
