#include "core/crypto/join_secret.h"

#include "core/base/str.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MIN_LEN      32
#define MIN_TRIPLES  22
#define ITERATIONS   210000
#define ID_BYTES     (JOIN_SECRET_ID_LEN / 2)
#define SECRET_BYTES 32
#define ADVICE       "create one with `openssl rand -hex 32`"

/* Generated text mixes kinds of characters, and few of its triples repeat or follow the alphabet or the keyboard. */
static bool looks_random(const char *text)
{
	static const char runs[] = "01234567890 9876543210 abcdefghijklmnopqrstuvwxyz qwertyuiopasdfghjklzxcvbnm";
	bool has_lower = false, has_upper = false, has_digit = false;
	unsigned triples = 0;

	for (const char *at = text; strlen(at) >= 3; at++) {
		const char triple[] = {at[0], at[1], at[2], '\0'};

		if (strcasestr(text, triple) == at && strcasestr(runs, triple) == NULL)
			triples++;
		has_lower |= islower((unsigned char)*at) != 0;
		has_upper |= isupper((unsigned char)*at) != 0;
		has_digit |= isdigit((unsigned char)*at) != 0;
	}
	return triples >= MIN_TRIPLES && (int)has_lower + (int)has_upper + (int)has_digit >= 2;
}

/* Drops what editors add, in place. False: the rest is not printable ASCII. */
static bool normalize(char *text, size_t len, bool *ret_has_comment)
{
	/* White space, DOS's end of file, and the bytes of byte order marks and of no-break and zero-width spaces. */
	static const char ignored[] = " \t\r\n\x1a\xef\xbb\xbf\xff\xfe\xc2\xa0\xe2\x80\x8b";
	bool is_comment = false, is_line_start = true, is_after_space = false;
	char *to = text;

	for (const char *at = text; at < text + len; at++) {
		is_line_start |= *at == '\n' || *at == '\r';
		is_after_space |= *at == ' ' || *at == '\t';
		if (*at == '\0' || strchr(ignored, *at) != NULL) /* UTF-16 pads ASCII with zeros */
			continue;
		if (is_line_start)
			is_comment = *at == '#';
		*ret_has_comment |= !is_comment && is_after_space && *at == '#';
		is_line_start = is_after_space = false;
		if (is_comment)
			continue;
		if (*at < '!' || *at > '~')
			return false;
		*to++ = *at;
	}
	*to = '\0';
	return true;
}

int join_secret_read(const char *path, bool is_new, char ret[JOIN_SECRET_BYTES], struct err *e)
{
	FILE *file = fopen(path, "re");
	bool has_comment = false;
	size_t len;

	if (file == NULL)
		return err_set(e, ERR_INVAL, "could not open %s: %s", path, strerror(errno));
	len = fread(ret, 1, JOIN_SECRET_BYTES, file);
	fclose(file);
	if (len == JOIN_SECRET_BYTES || !normalize(ret, len, &has_comment))
		return err_set(e, ERR_INVAL, "the secret in %s must be less than 4 kB of ASCII text: " ADVICE, path);
	if (is_new && has_comment)
		return err_set(e, ERR_INVAL, "a comment would become part of the secret in %s: move it to a line of its own",
		               path);
	if (strlen(ret) < MIN_LEN)
		return err_set(e, ERR_INVAL,
		               "the secret in %s is too weak: it has %zu characters outside # comments, and needs %d; " ADVICE,
		               path, strlen(ret), MIN_LEN);
	if (!looks_random(ret))
		return err_set(e, ERR_INVAL, "the secret in %s is too weak: it does not look random; " ADVICE, path);
	return ERR_OK;
}

void join_secret_derive(const char *secret, struct token *t)
{
	unsigned char derived[ID_BYTES + SECRET_BYTES];
	char salt[sizeof *t];
	int len = snprintf(salt, sizeof salt, "mha4rdb join\n%s\n%s\n%s\n%s\n%s", t->cluster, t->uuid, t->ca, t->node,
	                   node_role_names[t->role]);

	if (PKCS5_PBKDF2_HMAC(secret, -1, (unsigned char *)salt, len, ITERATIONS, EVP_sha512(), sizeof derived, derived) != 1)
		abort(); /* no memory */
	str_hex(derived, ID_BYTES, t->id);
	str_hex(derived + ID_BYTES, SECRET_BYTES, t->secret);
	explicit_bzero(derived, sizeof derived);
}
