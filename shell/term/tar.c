#include "shell/term/tar.h"

#include <string.h>

#define BLOCK 512

/* POSIX.1-1988 (ustar); numbers are octal text. */
struct header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100], magic[6], version[2];
	char rest[BLOCK - 265];
};

void tar_add(FILE *f, const char *name, const void *data, size_t len, int64_t mtime_s)
{
	static const char zeros[BLOCK];
	struct header h;
	unsigned sum = 0;
	size_t i;

	_Static_assert(sizeof h == BLOCK, "a header is one block");
	memset(&h, 0, sizeof h);
	snprintf(h.name, sizeof h.name, "%s", name);
	snprintf(h.mode, sizeof h.mode, "%07o", 0600);
	snprintf(h.uid, sizeof h.uid, "%07o", 0);
	snprintf(h.gid, sizeof h.gid, "%07o", 0);
	snprintf(h.size, sizeof h.size, "%011llo", (unsigned long long)len);
	snprintf(h.mtime, sizeof h.mtime, "%011llo", (unsigned long long)mtime_s);
	h.type = '0';
	memcpy(h.magic, "ustar", 6);
	memcpy(h.version, "00", 2);
	memset(h.checksum, ' ', sizeof h.checksum); /* counts as blanks */
	for (i = 0; i < sizeof h; i++)
		sum += ((const unsigned char *)&h)[i];
	snprintf(h.checksum, sizeof h.checksum, "%06o", sum);
	fwrite(&h, sizeof h, 1, f);
	fwrite(data, 1, len, f);
	fwrite(zeros, 1, (BLOCK - len % BLOCK) % BLOCK, f);
}

void tar_end(FILE *f)
{
	static const char zeros[2 * BLOCK];

	fwrite(zeros, sizeof zeros, 1, f);
}
