#include "core/api/request/dispatch.h"

struct dispatcher dispatcher;
