#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <mysqld_error.h>
#include <string.h>

/* Other errors may be due to our session, such as having no default database, or to a statement that cannot be prepared. */
static bool is_invalid(unsigned code)
{
	return code == ER_PARSE_ERROR || code == ER_UNKNOWN_CHARACTER_SET || code == ER_UNKNOWN_COLLATION ||
	       code == ER_COLLATION_CHARSET_MISMATCH || code == ER_UNKNOWN_SYSTEM_VARIABLE || code == ER_NO_SUCH_TABLE ||
	       code == ER_BAD_DB_ERROR || code == ER_BAD_FIELD_ERROR;
}

static int send_prepare(struct driver_ctx *ctx, const char *statement, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "SET SESSION sql_mode=@@global.sql_mode, @statement=");
	my_add_literal(&sql, statement);
	TRY(my_query(ctx, sql.data, MY_QUERY_MS, NULL, e));
	return my_query(ctx, "PREPARE candidate FROM @statement", MY_QUERY_MS, NULL, e);
}

static int prepare(struct driver_ctx *ctx, const char *statement, struct err *e)
{
	struct err why = ERR_INIT;
	int rc = send_prepare(ctx, statement, &why);

	if (rc == ERR_SQL && my_of(ctx)->conn != NULL)
		rc = is_invalid(mysql_errno(my_of(ctx)->conn)) ? ERR_INVAL : ERR_OK;
	my_disconnect(my_of(ctx)); /* our other statements need their own sql_mode */
	if (rc != ERR_OK)
		return err_set(e, (enum err_code)rc, "%.*s", error_text_length(why.text), why.text);
	return ERR_OK;
}

/* Up to the first semicolon outside quotes. */
static size_t statement_length(const char *sql)
{
	char quote = '\0';
	size_t i;

	for (i = 0; sql[i] != '\0' && (quote != '\0' || sql[i] != ';'); i++) {
		if (quote == '\0' && strchr("'\"`", sql[i]) != NULL)
			quote = sql[i];
		else if (sql[i] == quote)
			quote = '\0';
		else if (quote != '\0' && sql[i] == '\\' && sql[i + 1] != '\0')
			i++;
	}
	return i;
}

int init_sql_check(struct driver_ctx *ctx, const char *name, const char *value, struct err *e)
{
	AUTO(buf_done) struct buf one = {};

	if ((strcmp(name, "init_connect") != 0 && strcmp(name, "init_slave") != 0 && strcmp(name, "init_replica") != 0) ||
	    value == NULL || !my_has_started(ctx))
		return ERR_OK;
	if (prepare(ctx, value, NULL) == ERR_OK) /* a compound statement has semicolons of its own */
		return ERR_OK;
	while (*(value += strspn(value, "; \t")) != '\0') {
		size_t len = statement_length(value);

		buf_clear(&one);
		buf_add(&one, value, len);
		if (prepare(ctx, one.data, e) != ERR_OK)
			return err_wrap(e, "%s", name);
		value += len;
	}
	return ERR_OK;
}
