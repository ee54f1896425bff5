/* Arithmetic that reports overflow and division by zero. */
#include "core/base/try.h"
#include "store/frontend/function/call.h"
#include "store/frontend/value/decimal.h"

#include <math.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <string.h>

static int out_of_range(struct call *c, uint32_t oid)
{
	return sqlerr_set(c->e, "22003", "%s out of range", sqltype_title(oid));
}

static int division_by_zero(struct call *c)
{
	return sqlerr_set(c->e, "22012", "division by zero");
}

static int calculate_integer(struct call *c, char op, uint32_t oid)
{
	int64_t a = c->args[0].v.u.i, b = c->args[2].v.u.i, n = 0;
	bool has_overflow = false;

	if ((op == '/' || op == '%') && b == 0)
		return division_by_zero(c);
	if (op == '+')
		has_overflow = ckd_add(&n, a, b);
	else if (op == '-')
		has_overflow = ckd_sub(&n, a, b);
	else if (op == '*' || (op == '/' && b == -1))
		has_overflow = ckd_mul(&n, a, b);
	else if (b != -1)
		n = op == '/' ? a / b : a % b;
	return has_overflow || !type_holds(oid, n) ? out_of_range(c, oid) : call_return_int(c, n);
}

static int return_float(struct call *c, double f)
{
	if (isnan(f))
		return sqlerr_set(c->e, "0A000", "the result is NaN, which is not supported");
	value_set_float(&c->result, f);
	return ERR_OK;
}

/* Rounding a double result to single precision gives the correctly rounded result of these operations. */
static int calculate_float(struct call *c, char op, uint32_t oid)
{
	double a = c->args[0].v.u.f, b = c->args[2].v.u.f, f;
	bool is_finite = !isinf(a) && !isinf(b);

	if (op == '/' && b == 0)
		return division_by_zero(c);
	if (op == '^' && ((a == 0 && b < 0) || (a < 0 && floor(b) != b)))
		return sqlerr_set(c->e, "2201F", "invalid argument for power function");
	f = op == '+' ? a + b : op == '-' ? a - b : op == '*' ? a * b : op == '/' ? a / b : pow(a, b);
	f = oid == OID_FLOAT4 ? (float)f : f;
	if (is_finite && (isinf(f) || (f == 0 && op != '+' && op != '-' && a != 0 && b != 0)))
		return out_of_range(c, oid);
	return return_float(c, f);
}

/* math(a, operator, b, type) */
static int math_step(struct call *c)
{
	uint32_t oid = (uint32_t)call_int(c, 3);
	char op = call_text(c, 1)[0];

	if (!type_is_number(oid) || op == '\0' || strchr(sqltype_is_float(oid) ? "+-*/^" : "+-*/%", op) == NULL)
		return call_invalid(c);
	TRY(call_read(c, 0, oid));
	TRY(call_read(c, 2, oid));
	if (oid == OID_NUMERIC)
		return decimal_calculate(op, call_text(c, 0), call_text(c, 2), &c->text, c->e);
	return sqltype_is_float(oid) ? calculate_float(c, op, oid) : calculate_integer(c, op, oid);
}

/* The same with any number of further steps. Each result takes the place of its step's type, as the next left operand. */
static int math(struct call *c)
{
	int i;

	if (c->count % 3 != 1)
		return call_invalid(c);
	for (i = 0; i + 3 < c->count; i += 3) {
		struct call step = {.args = c->args + i, .count = 4, .result.v.type = DQ_NULL, .e = c->e};
		int rc = math_step(&step);

		if (step.text.data != NULL)
			value_take_text(&step.result, &step.text);
		value_done(&c->args[i + 3]);
		c->args[i + 3] = step.result;
		if (rc != ERR_OK)
			return rc;
	}
	return call_return_arg(c, i);
}

/* abs(number, type) */
static int absolute(struct call *c)
{
	uint32_t oid = (uint32_t)call_int(c, 1);
	const struct dq_value *v = &c->args[0].v;

	if (!type_is_number(oid))
		return call_invalid(c);
	if (call_read(c, 0, oid) != ERR_OK)
		return ERR_SQL;
	if (v->type == DQ_FLOAT)
		return return_float(c, fabs(v->u.f));
	if (v->type == DQ_TEXT) {
		buf_puts(&c->text, v->u.s.data + (v->u.s.data[0] == '-'));
		return ERR_OK;
	}
	if (v->u.i == INT64_MIN || (v->u.i < 0 && !type_holds(oid, -v->u.i)))
		return out_of_range(c, oid);
	return call_return_int(c, v->u.i < 0 ? -v->u.i : v->u.i);
}

/* round(numeric, scale, enum decimal_rounding) */
static int round_numeric(struct call *c)
{
	int64_t scale = call_int(c, 1);

	if (scale > DECIMAL_DIGITS_MAX || scale < -DECIMAL_DIGITS_MAX)
		return out_of_range(c, OID_NUMERIC);
	if (call_read(c, 0, OID_NUMERIC) != ERR_OK)
		return ERR_SQL;
	decimal_round(call_text(c, 0), (int)scale, (enum decimal_rounding)call_int(c, 2), &c->text);
	return ERR_OK;
}

/* float(x, the name of a function) */
static int float_function(struct call *c)
{
	static const struct {
		const char *name;
		double (*apply)(double);
	} functions[] = {{"round", rint}, {"trunc", trunc}, {"floor", floor}, {"ceil", ceil},
	                 {"sqrt", sqrt},  {"ln", log},      {"log", log10},   {"exp", exp}};
	size_t i = 0;
	double x, f;

	while (i + 1 < countof(functions) && strcmp(functions[i].name, call_text(c, 1)) != 0)
		i++;
	if (call_read(c, 0, OID_FLOAT8) != ERR_OK)
		return ERR_SQL;
	x = c->args[0].v.u.f;
	f = functions[i].apply(x);
	if (functions[i].apply == exp && !isinf(x) && (isinf(f) || f == 0))
		return out_of_range(c, OID_FLOAT8);
	if (isnan(f) || (isinf(f) && !isinf(x)))
		return sqlerr_set(c->e, functions[i].apply == sqrt ? "2201F" : "2201E", "invalid argument for %s",
		                  functions[i].name);
	return return_float(c, f);
}

const struct function number_functions[] = {
        {"math", -1, math, 0},           {"abs", 2, absolute, 0}, {"round", 3, round_numeric, 0},
        {"float", 2, float_function, 0}, {NULL, 0, NULL, 0},
};
