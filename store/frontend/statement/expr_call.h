/* Calls in expressions: their types by the function's name. */
#ifndef STORE_FRONTEND_EXPR_CALL_H
#define STORE_FRONTEND_EXPR_CALL_H

#include "store/frontend/statement/expr.h"

/* x->t is the name and '(' follows; behind it x->t is what follows the call, its FILTER and OVER included. */
struct operand expr_call(struct expr *x);

#endif
