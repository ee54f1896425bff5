/* Copies the transactions that a recovery needs into a relay log. */
#include "core/base/str.h"
#include "drivers/mysql/log/binlog_event.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* CRC-32, in the log's byte order. */
static uint32_t checksum(const void *data, size_t size)
{
	uint32_t crc = UINT32_MAX;

	for (size_t i = 0; i < size; i++) {
		crc ^= ((const unsigned char *)data)[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1) * 0xEDB88320U;
	}
	return htole32(~crc);
}

/* The size of the checksums in a file. Its format description ends with their kind and its own. */
static size_t trailer_size(const unsigned char *data)
{
	return data[MAGIC_SIZE + little(data + MAGIC_SIZE + 9, 4) - CHECKSUM_SIZE - 1] != 0 ? CHECKSUM_SIZE : 0;
}

/* The header of a file that has transactions, and a rotation, without which MySQL's applier expects the logical clock to go on.
 */
static void write_header(const unsigned char *data, FILE *out)
{
	unsigned char rotation[] =
	        {[4] = EVENT_ROTATE, [HEADER_SIZE] = MAGIC_SIZE, [HEADER_SIZE + 8] = 'l', 'o', 'g', '.', '1'};
	size_t end = MAGIC_SIZE + little(data + MAGIC_SIZE + 9, 4);
	uint32_t crc;

	if (data[end + 4] == EVENT_PREVIOUS_MYSQL)
		end += little(data + end + 9, 4);
	if (ftell(out) == 0)
		fwrite(MAGIC, 1, MAGIC_SIZE, out);
	fwrite(data + MAGIC_SIZE, 1, end - MAGIC_SIZE, out);
	memcpy(rotation + 5, data + MAGIC_SIZE + 5, 4); /* the server id */
	rotation[9] = (unsigned char)(sizeof rotation + trailer_size(data));
	crc = checksum(rotation, sizeof rotation);
	fwrite(rotation, 1, sizeof rotation, out);
	fwrite(&crc, 1, trailer_size(data), out);
}

/* size: without the checksum. */
static int report_statement(const unsigned char *event, size_t size, const struct binlog_selection *sel, struct err *e)
{
	struct binlog_statement s = {.is_compressed = event[4] == EVENT_QUERY_COMPRESSED_MARIADB};

	if (event[4] != EVENT_QUERY && !s.is_compressed)
		return ERR_OK;
	if (size < HEADER_SIZE + QUERY_HEADER_SIZE || little(event + HEADER_SIZE + 9, 2) != 0) /* the error code */
		return ERR_OK;
	if (!binlog_parse_query(event, size, &s) || s.text[-1] != '\0')
		return err_set(e, ERR_PROTOCOL, "the log has a damaged statement");
	return sel->on_statement(sel->arg, &s, e);
}

int binlog_select_events(const unsigned char *data, size_t size, struct binlog_selection *sel, struct err *e)
{
	size_t at = MAGIC_SIZE + binlog_event_size(data, size, MAGIC_SIZE), len, begin = 0; /* begin: of a wanted transaction */
	struct binlog_state s = {.set = sel->set};
	char gtid[sizeof sel->last] = "";
	size_t count = 0;
	int rc = ERR_OK;

	sel->is_reached = gtid_is_within(&sel->until, &s.set, NULL);
	for (; rc == ERR_OK && !sel->is_reached && (len = binlog_event_size(data, size, at)) != 0; at += len) {
		if ((rc = binlog_take_event(data + at, len, &s, e)) != ERR_OK)
			break;
		if (binlog_begins_unknown(data + at, &s, &s.set)) {
			if (begin != 0) {
				rc = err_set(e, ERR_PROTOCOL, "the log has a transaction without an end");
				break;
			}
			begin = at;
			snprintf(gtid, sizeof gtid, "%s%c%" PRIu64, s.key, data[at + 4] == EVENT_GTID_MARIADB ? '-' : ':',
			         s.number);
			sel->is_reached = sel->until_ms != 0 && binlog_commit_ms(data + at, len) > sel->until_ms &&
			                  binlog_commit_ms(data + at, len) <= sel->plausible_ms;
		} else if (begin != 0 && s.key[0] == '\0') {
			if (count++ == 0)
				write_header(data, sel->out);
			fwrite(data + begin, 1, at + len - begin, sel->out);
			str_copy(sel->last, sizeof sel->last, gtid);
			sel->last_ms = binlog_commit_ms(data + begin, binlog_event_size(data, size, begin));
			rc = report_statement(data + at, len - trailer_size(data), sel, e);
			begin = 0;
			sel->is_reached = gtid_is_within(&sel->until, &s.set, NULL);
		}
	}
	sel->set = s.set;
	if (rc == ERR_OK && ferror(sel->out))
		return err_sys(e, errno, "write the selected transactions");
	return rc;
}
