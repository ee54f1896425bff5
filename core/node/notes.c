/* What happens on one host and operators want to find among the cluster's events: hooks, the watchdog. It rides on the
 * heartbeats for a while, and whoever is the controller then writes it down. */
#include "core/node/notes.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/config/catalog.h"
#include "core/config/vip_owner.h"
#include "core/node/node.h"

#define EACH_MS 1000  /* one after the other, each in several heartbeats */
#define LAST_MS 10000 /* no node hears it for so long: it stays in this host's log only */

#define NOTES_WAITING 8

static struct {
	uint64_t said, newest; /* numbers */
	int64_t since_ms;      /* when `said` went out first */
	struct {
		char group[NAME_SIZE], text[NOTE_SIZE];
		bool is_bad;
	} texts[NOTES_WAITING];
} notes;

void notes_say_about(const char *group, const char *text, bool is_bad)
{
	if (notes.newest - notes.said == NOTES_WAITING) /* the oldest goes */
		notes.said++;
	notes.newest++;
	str_copy(notes.texts[notes.newest % NOTES_WAITING].group, NAME_SIZE, group);
	str_copy(notes.texts[notes.newest % NOTES_WAITING].text, NOTE_SIZE, text);
	notes.texts[notes.newest % NOTES_WAITING].is_bad = is_bad;
}

void notes_say(const char *text, bool is_bad)
{
	notes_say_about("", text, is_bad);
}

void notes_say_about_vip(const char *address, const char *text, bool is_bad)
{
	const struct config_vip *vip = catalog_find_vip(this_node->config->vips, this_node->config->vips_count, address);

	notes_say_about(vip != NULL ? vip_owner_event_group(vip->owner) : "", text, is_bad);
}

void notes_fill(struct hb_extra *x)
{
	int64_t now = clock_now_ms();

	if (notes.said < notes.newest && now - notes.since_ms >= EACH_MS) {
		notes.said++;
		notes.since_ms = now;
	}
	if (notes.said == 0 || now - notes.since_ms > LAST_MS)
		return;
	x->note = notes.said;
	str_copy(x->note_group, sizeof x->note_group, notes.texts[notes.said % NOTES_WAITING].group);
	x->is_note_bad = notes.texts[notes.said % NOTES_WAITING].is_bad;
	str_copy(x->note_text, sizeof x->note_text, notes.texts[notes.said % NOTES_WAITING].text);
}
