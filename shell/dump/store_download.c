#include "shell/dump/store_download.h"

#include "core/base/save.h"
#include "core/crypto/token.h"
#include "shell/client/api.h"
#include "shell/term/interrupt.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ROUTE    "/v1/store/export"
#define EVERY_US 250000

bool download_is_listed(const char *backup)
{
	return backup[0] != '\0' && backup[strspn(backup, "0123456789-")] == '\0' && save_is_absent(backup);
}

/* *size is set once the file is ready. */
static int append_piece(struct shell *sh, int64_t id, FILE *f, int64_t *size, struct err *e)
{
	json_auto_t *reply = NULL;
	char route[96], *data;
	const struct api_call call = {.path = route, .timeout_ms = API_CHANGE_TIMEOUT_MS};
	size_t count;
	int rc;

	if (interrupt_is_set())
		return err_set(e, ERR_TIMEOUT, "the export was interrupted");
	snprintf(route, sizeof route, ROUTE "?id=%" PRId64 "&offset=%" PRId64, id, (int64_t)ftello(f));
	rc = api_call(sh, &call, &reply, e);
	if (rc != ERR_OK)
		return rc;
	if (json_object_get(reply, "data") == NULL) {
		usleep(EVERY_US);
		return ERR_OK;
	}
	*size = api_int(reply, "bytes", 0);
	data = token_base64_decode(api_string(reply, "data"), strlen(api_string(reply, "data")), &count);
	if (data == NULL)
		return err_set(e, ERR_PROTOCOL, "the leader sent invalid data");
	if (fwrite(data, 1, count, f) != count)
		rc = err_sys(e, errno, "cannot write");
	free(data);
	return rc;
}

int download_backup(struct shell *sh, const char *name, const char *path, struct err *e)
{
	json_auto_t *reply = NULL;
	FILE *f = fopen(path, "we");
	int64_t size = INT64_MAX;
	int rc;

	if (f == NULL)
		return err_sys(e, errno, "cannot open %s", path);
	rc = api_change(sh, ROUTE, json_pack("{s:{s:s}}", "target", "backup", name), &reply, e);
	while (rc == ERR_OK && ftello(f) < size)
		rc = append_piece(sh, api_int(json_array_get(json_object_get(reply, "jobs"), 0), "id", 0), f, &size, e);
	if (fclose(f) != 0 && rc == ERR_OK)
		rc = err_sys(e, errno, "cannot write");
	return rc;
}
