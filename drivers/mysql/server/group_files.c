#include "drivers/mysql/server/group_files.h"

#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/zone.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdcountof.h>
#include <sys/stat.h>

#define FILE_MAX    (1 << 20)
#define PRIVATE_KEY "private_key.pem"

/* Each pair is replaced as a whole, if its first file exists. */
static const char *const pairs[][2] = {{ZONE_NAME_FILE, ZONE_RULES_FILE}, {PRIVATE_KEY, "public_key.pem"}};

static int pack_file(const char *dir, const char *name, json_t *files, struct err *e)
{
	AUTO(buf_done) struct buf data = {};
	AUTO(buf_done) struct buf hex = {};
	char path[PATH_MAX], real[PATH_MAX];

	if (realpath(backup_path(dir, name, path), real) == nullptr)
		return ERR_OK;
	TRY(file_read_tail(real, FILE_MAX, &data, e));
	buf_puts(&hex, "");
	buf_add_hex(&hex, data.data, data.len);
	json_object_set_new(files, name, json_string(hex.data));
	return ERR_OK;
}

static int pack(const char *dir, json_t *files, struct err *e)
{
	for (size_t i = 0; i < countof(pairs); i++)
		for (size_t k = 0; k < countof(pairs[i]); k++)
			TRY(pack_file(dir, pairs[i][k], files, e));
	return ERR_OK;
}

static int unpack_file(const json_t *files, const char *dir, const char *name, struct err *e)
{
	const char *hex = json_string_value(json_object_get(files, name));
	char path[PATH_MAX];
	long size = 0;

	backup_path(dir, name, path);
	if (hex == nullptr)
		return file_remove(path, e);
	unsigned char *data = OPENSSL_hexstr2buf(hex, &size);
	if (data == nullptr && hex[0] != '\0')
		return err_set(e, ERR_PROTOCOL, "the copy of \"%s\" is damaged", name);
	int rc = file_write(path, data, (size_t)size, e);
	OPENSSL_clear_free(data, (size_t)size);
	TRY(rc);
	if (strcmp(name, PRIVATE_KEY) == 0 && chmod(path, 0600) != 0)
		return err_sys(e, errno, "chmod \"%s\"", path);
	return ERR_OK;
}

static int unpack(const json_t *files, const char *dir, struct err *e)
{
	for (size_t i = 0; i < countof(pairs); i++) {
		if (json_object_get(files, pairs[i][0]) == nullptr)
			continue;
		TRY(unpack_file(files, dir, pairs[i][1], e));
		TRY(unpack_file(files, dir, pairs[i][0], e));
	}
	return ERR_OK;
}

int group_files_pack(const char *dir, struct buf *out, struct err *e)
{
	json_auto_t *files = json_object();

	TRY(pack(dir, files, e));
	AUTO(free_local) char *text = json_dumps(files, JSON_COMPACT);
	buf_puts(out, text != nullptr ? text : "");
	return ERR_OK;
}

int group_files_unpack(const struct buf *packed, const char *dir, struct err *e)
{
	json_auto_t *files = packed->len > 0 ? json_loadb(packed->data, packed->len, 0, nullptr) : nullptr;

	if (!json_is_object(files))
		return err_set(e, ERR_PROTOCOL, "the transfer was cut short");
	return unpack(files, dir, e);
}

int group_files_add_missing(const char *from, const char *to, struct err *e)
{
	json_auto_t *files = json_object();
	char path[PATH_MAX];

	TRY(pack(from, files, e));
	for (size_t i = 0; i < countof(pairs); i++)
		if (file_exists(backup_path(to, pairs[i][0], path)))
			json_object_del(files, pairs[i][0]);
	return unpack(files, to, e);
}
