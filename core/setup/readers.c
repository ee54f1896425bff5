#include "core/setup/readers.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/compatibility.h"
#include "core/config/secret.h"
#include "core/setup/system/dialog.h"

#include <endian.h>
#include <errno.h>
#include <fnmatch.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>
#include <string.h>
#include <sys/xattr.h>

/* Any other variable may be a key for an archive. */
#define PUBLIC_VARIABLES "@(TZ|LANG|LANGUAGE|LC_*|LD_*|PATH|TMPDIR|" COMPATIBILITY_VARIABLE ")=*"

static bool is_secret(const char *key, const char *line)
{
	if (strcmp(key, "environment") == 0)
		return fnmatch(PUBLIC_VARIABLES, line, FNM_EXTMATCH) != 0;
	return strchr(line, '=') != NULL && secret_is_setting(line, strlen(line));
}

static bool has_secret(const json_t *servers)
{
	const char *key;
	json_t *lines;

	for (size_t i = 0; i < json_array_size(servers); i++) {
		json_object_foreach(json_array_get(servers, i), key, lines) {
			for (size_t k = 0; json_is_string(json_array_get(lines, k)); k++)
				if (is_secret(key, json_string_value(json_array_get(lines, k))))
					return true;
		}
	}
	return false;
}

bool readers_are_limited(const struct plan *p)
{
	return has_secret(p->engines) || has_secret(p->instances);
}

static void add_entry(struct buf *acl, uint16_t tag, uint16_t permissions, uint32_t id)
{
	const struct posix_acl_xattr_entry entry = {htole16(tag), htole16(permissions), htole32(id)};

	if (memmem(acl->data, acl->len, &entry, sizeof entry) == NULL)
		buf_add(acl, &entry, sizeof entry);
}

static void add_user(struct buf *acl, const char *name)
{
	const struct passwd *pw = getpwnam(name);

	if (pw != NULL)
		add_entry(acl, ACL_USER, ACL_READ, pw->pw_uid);
}

int readers_admit(const struct plan *p, const char *path, struct err *e)
{
	const struct posix_acl_xattr_header header = {htole32(POSIX_ACL_XATTR_VERSION)};
	AUTO(buf_done) struct buf acl = {0};

	dialog_say("%s may contain secrets: an access control list limits it to " PLAN_USER " and the servers' users",
	           p->options->config);
	buf_add(&acl, &header, sizeof header);
	add_entry(&acl, ACL_USER_OBJ, ACL_READ | ACL_WRITE, 0);
	add_user(&acl, PLAN_USER);
	for (size_t i = 0; i < json_array_size(p->engines); i++)
		add_user(&acl, object_text(json_array_get(p->engines, i), "os_user"));
	for (size_t i = 0; i < json_array_size(p->instances); i++)
		add_user(&acl, object_text(json_array_get(p->instances, i), "os_user"));
	add_entry(&acl, ACL_GROUP_OBJ, 0, 0);
	add_entry(&acl, ACL_MASK, ACL_READ, 0);
	add_entry(&acl, ACL_OTHER, 0, 0);
	if (setxattr(path, "system.posix_acl_access", acl.data, acl.len, 0) != 0)
		return err_sys(e, errno, "could not set the access control list of %s", p->options->config);
	return ERR_OK;
}
