/* SCRAM messages and verifiers: bytes of somebody who has not logged in. The first byte chooses; the rest is a verifier, or the
 * client's two messages with a line feed between them. */
#include "core/crypto/scram.h"
#include "tests/fuzz/fuzz.h"

#include <string.h>

#define NONCE "0123456789abcdef"

static void check_verifier(const char *text)
{
	char once[SCRAM_VERIFIER_SIZE], twice[SCRAM_VERIFIER_SIZE];
	struct scram_verifier v;
	struct err e = ERR_INIT;

	if (scram_verifier_parse(text, &v, &e) != ERR_OK) {
		FUZZ_CHECK(e.text[0] != '\0');
		return;
	}
	scram_verifier_format(&v, once);
	FUZZ_CHECK(scram_verifier_parse(once, &v, &e) == ERR_OK);
	scram_verifier_format(&v, twice);
	FUZZ_CHECK(strcmp(once, twice) == 0);
}

/* Nobody gets in against a key that nobody knows. */
static void check_exchange(uint8_t how, char *first)
{
	static struct scram s;
	char reply[SCRAM_MESSAGE_SIZE], *final = strchr(first, '\n');
	struct err e = ERR_INIT;

	if (final != NULL)
		*final++ = '\0';
	memset(&s, 0, sizeof s);
	scram_verifier_mock("joe", "secret", &s.verifier);
	s.binding_len = (how & 2) != 0 ? 32 : 0;
	if (scram_first(&s, (how & 4) != 0 ? SCRAM_PLUS : SCRAM_PLAIN, first, NONCE, &e) != ERR_OK) {
		FUZZ_CHECK(e.text[0] != '\0');
		return;
	}
	FUZZ_CHECK(strstr(s.server_first, NONCE ",s=") != NULL);
	if (final != NULL)
		FUZZ_CHECK(scram_final(&s, final, reply, &e) != ERR_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text;

	if (size == 0)
		return 0;
	text = fuzz_text(data + 1, size - 1);
	if ((data[0] & 1) != 0)
		check_verifier(text);
	else
		check_exchange(data[0], text);
	free(text);
	return 0;
}
