#include "drivers/dbd/failures.h"

#include "core/base/str.h"

#include <ctype.h>
#include <string.h>

#define RECOVERED_MS 10000 /* after serving for so long the instance has recovered, also without another operation */

static const struct {
	int grace_ms;  /* a shorter failure is not reported */
	int expiry_ms; /* it ends so long after it was last seen; 0: when the source works again */
} policies[FAILURE_SOURCE_COUNT] = {
        [FAILURE_WORKER] = {0, 5000},  [FAILURE_REPAIR] = {3000, 0}, [FAILURE_PEERS] = {10000, 0},
        [FAILURE_UPKEEP] = {10000, 0}, [FAILURE_HOOK] = {0, 30000},  [FAILURE_REPLICATION] = {4000, 0},
        [FAILURE_WRITES] = {3000, 0},
};

void failures_set(struct failures *f, enum failure_source source, const char *text, int64_t now_ms)
{
	if (f->of[source].text[0] == '\0')
		f->of[source].since_ms = now_ms;
	if (strncmp(f->of[source].text, text, FAILURE_TEXT_SIZE - 1) != 0)
		f->of[source].is_announced = false;
	f->of[source].last_ms = now_ms;
	str_copy(f->of[source].text, FAILURE_TEXT_SIZE, text);
}

void failures_tick(struct failures *f, bool is_serving, int64_t now_ms)
{
	if (!is_serving)
		f->troubled_ms = now_ms;
	for (int i = 0; i < FAILURE_SOURCE_COUNT; i++) {
		if (f->of[i].text[0] == '\0')
			continue;
		if (f->of[i].last_ms > f->troubled_ms)
			f->troubled_ms = f->of[i].last_ms;
		if (policies[i].expiry_ms > 0 && now_ms - f->of[i].last_ms >= policies[i].expiry_ms)
			f->of[i].text[0] = '\0';
	}
	if (now_ms - f->troubled_ms >= RECOVERED_MS) {
		f->of[FAILURE_VERB].text[0] = '\0';
		f->recalled_count = 0;
	}
}

static bool is_failing(const struct failures *f, int source, int64_t now_ms)
{
	return f->of[source].text[0] != '\0' && now_ms - f->of[source].since_ms >= policies[source].grace_ms;
}

const char *failures_current(const struct failures *f, int64_t now_ms)
{
	for (int i = 0; i < FAILURE_REPLICATION; i++)
		if (is_failing(f, i, now_ms))
			return f->of[i].text;
	return "";
}

bool failures_is_new(struct failures *f, const char *text)
{
	char words[FAILURE_TEXT_SIZE];
	size_t len = 0;
	uint32_t hash;

	for (; *text != '\0' && len < sizeof words; text++)
		if (!isdigit((unsigned char)*text))
			words[len++] = *text;
	hash = str_hash(words, len);
	for (unsigned i = 0; i < f->recalled_count && i < FAILURES_RECALLED; i++)
		if (f->recalled[i] == hash)
			return false;
	f->recalled[f->recalled_count++ % FAILURES_RECALLED] = hash;
	return true;
}

const char *failures_next_event(struct failures *f, int64_t now_ms)
{
	for (int i = 0; i < FAILURE_SOURCE_COUNT; i++) {
		if (f->of[i].is_announced || !is_failing(f, i, now_ms))
			continue;
		f->of[i].is_announced = true;
		if (failures_is_new(f, f->of[i].text))
			return f->of[i].text;
	}
	return NULL;
}
