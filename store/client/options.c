/* "key=value ..." as libpq has it: spaces around = may stand, values with spaces stand in single quotes, \ quotes a character.
 */
#include "core/base/str.h"
#include "store/client/internal.h"

#include <ctype.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT_MS     10000
#define TIMEOUT_MS_MAX 86400000
#define POOL_SIZE      8
#define POOL_SIZE_MAX  1000
#define GROUP_PORT     "5432"
#define GROUP_DATABASE "postgres"

static const struct {
	const char *name;
	size_t offset;
	unsigned use; /* enum options_for */
} known[] = {
        {"hosts", offsetof(struct options, hosts), FOR_CONNECT},
        {"user", offsetof(struct options, user), FOR_CONNECT},
        {"password", offsetof(struct options, password), FOR_CONNECT},
        {"sslmode", offsetof(struct options, sslmode), FOR_CONNECT},
        {"sslrootcert", offsetof(struct options, sslrootcert), FOR_CONNECT},
        {"channel_binding", offsetof(struct options, channel_binding), FOR_CONNECT},
        {"passfile", offsetof(struct options, passfile), FOR_CONNECT},
        {"group", offsetof(struct options, group), FOR_CONNECT},
        {"dbname", offsetof(struct options, dbname), FOR_CONNECT},
        {"group_user", offsetof(struct options, group_user), FOR_CONNECT},
        {"group_password", offsetof(struct options, group_password), FOR_CONNECT},
        {"group_port", offsetof(struct options, group_port), FOR_CONNECT},
        {"commit", offsetof(struct options, commit), FOR_CONNECT},
        {"timeout", offsetof(struct options, timeout), FOR_CONNECT | FOR_OPEN},
        {"pool", offsetof(struct options, pool), FOR_CONNECT | FOR_OPEN},
        {"listen", offsetof(struct options, listen), FOR_OPEN},
        {"log", offsetof(struct options, log), FOR_OPEN},
        {"supervise", offsetof(struct options, supervise), FOR_OPEN},
        {"dbd", offsetof(struct options, dbd), FOR_OPEN},
};
#define KNOWN_COUNT (sizeof known / sizeof *known)

static char **field(struct options *o, size_t i)
{
	return (char **)(void *)((char *)o + known[i].offset);
}

static const char *skip_spaces(const char *p)
{
	while (isspace((unsigned char)*p))
		p++;
	return p;
}

/* Appends one value to out; NULL: the closing quote is missing. */
static const char *read_value(const char *p, struct buf *out)
{
	bool is_quoted = *p == '\'';

	if (is_quoted)
		p++;
	while (*p != '\0' && (is_quoted ? *p != '\'' : !isspace((unsigned char)*p))) {
		if (*p == '\\' && p[1] != '\0')
			p++;
		buf_add(out, p++, 1);
	}
	if (!is_quoted)
		return p;
	return *p == '\'' ? p + 1 : NULL;
}

static int set_option(struct options *o, const char *name, size_t len, const char *value, enum options_for use)
{
	for (size_t i = 0; i < KNOWN_COUNT; i++) {
		if (strlen(known[i].name) != len || strncmp(known[i].name, name, len) != 0 || (known[i].use & use) == 0)
			continue;
		free(*field(o, i));
		*field(o, i) = mem_strdup(value);
		return MHA_OK;
	}
	return fail(MHA_EINVAL, "unknown option \"%.*s\" for this call: see mha4rdb.h", (int)len, name);
}

static int read_all(const char *p, enum options_for use, struct options *o)
{
	int rc = MHA_OK;

	for (p = skip_spaces(p); rc == MHA_OK && *p != '\0'; p = skip_spaces(p)) {
		const char *name = p;
		size_t len = strcspn(p, "= \t\r\n");
		struct buf value = {0};

		p = skip_spaces(p + len);
		if (len == 0 || *p != '=')
			return fail(MHA_EINVAL, "option \"%.*s\" requires a value: use %.*s=VALUE", (int)len, name, (int)len,
			            name);
		p = read_value(skip_spaces(p + 1), &value);
		rc = p == NULL ? fail(MHA_EINVAL, "unterminated quoted value for option \"%.*s\"", (int)len, name)
		               : set_option(o, name, len, value.data != NULL ? value.data : "", use);
		buf_done(&value);
		if (p == NULL)
			return rc;
	}
	return rc;
}

static int read_number(const char *text, const char *name, int standard, uint64_t max, int *ret)
{
	struct err e = ERR_INIT;
	uint64_t number;

	*ret = standard;
	if (text == NULL)
		return MHA_OK;
	if (str_to_u64(text, name, 1, max, &number, &e) != 0)
		return fail(MHA_EINVAL, "%s", e.text);
	*ret = (int)number;
	return MHA_OK;
}

static void set_default(char **value, const char *standard)
{
	if (*value == NULL && standard != NULL)
		*value = mem_strdup(standard);
}

static int check(struct options *o, enum options_for use)
{
	int rc = read_number(o->timeout, "timeout", TIMEOUT_MS, TIMEOUT_MS_MAX, &o->timeout_ms);

	if (rc == MHA_OK)
		rc = read_number(o->pool, "pool", POOL_SIZE, POOL_SIZE_MAX, &o->pool_size);
	if (rc != MHA_OK)
		return rc;
	if (o->commit != NULL && strcmp(o->commit, "certain") != 0)
		return fail(MHA_EINVAL, "invalid value \"%s\" for option commit: expected \"certain\"", o->commit);
	o->is_certain = o->commit != NULL;
	if (o->log != NULL && strcmp(o->log, "stderr") != 0)
		return fail(MHA_EINVAL, "invalid value \"%s\" for option log: expected \"stderr\"", o->log);
	if (use == FOR_CONNECT && (o->hosts == NULL || o->hosts[0] == '\0'))
		return fail(MHA_EINVAL, "option hosts is required: list at least one host of the cluster");
	if (o->group == NULL &&
	    (o->dbname != NULL || o->group_user != NULL || o->group_password != NULL || o->group_port != NULL))
		return fail(MHA_EINVAL, "options dbname and group_... require group=NAME");
	if (o->supervise != NULL)
		set_default(&o->dbd, MHA_DBD);
	if (o->group != NULL) {
		set_default(&o->dbname, GROUP_DATABASE);
		set_default(&o->group_user, o->user);
		set_default(&o->group_password, o->password);
		set_default(&o->group_port, GROUP_PORT);
	}
	return MHA_OK;
}

int options_read(const char *text, enum options_for use, struct options *ret)
{
	struct options o = {0};
	int rc = text == NULL ? MHA_OK : read_all(text, use, &o);

	if (rc == MHA_OK)
		rc = check(&o, use);
	if (rc != MHA_OK)
		options_done(&o);
	*ret = o;
	return rc;
}

static void forget(char *secret)
{
	if (secret != NULL)
		explicit_bzero(secret, strlen(secret));
}

void options_done(struct options *o)
{
	forget(o->password);
	forget(o->group_password);
	for (size_t i = 0; i < KNOWN_COUNT; i++)
		free(*field(o, i));
	memset(o, 0, sizeof *o);
}
