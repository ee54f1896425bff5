#include "core/node/outbox.h"

#include "core/base/str.h"
#include "core/node/node.h"

#include <stdlib.h>
#include <string.h>

struct own_frame {
	struct own_frame *next;
	char *json; /* NULL: frame has it */
	struct frame frame;
};

static struct {
	struct own_frame *head, **tail;
	bool is_draining;
	void (*take)(int node, struct frame *f);
	void (*take_text)(int node, const char *json, size_t len);
} outbox;

void outbox_start(void (*take)(int node, struct frame *f), void (*take_text)(int node, const char *json, size_t len))
{
	outbox.tail = &outbox.head;
	outbox.take = take;
	outbox.take_text = take_text;
}

static struct own_frame *add_own(void)
{
	struct own_frame *f = mem_alloc(sizeof *f);

	*outbox.tail = f;
	outbox.tail = &f->next;
	return f;
}

void outbox_send_peers(const char *json)
{
	for (int i = 0; i < (int)this_node->config->nodes_count; i++)
		if (i != this_node->self)
			(void)link_send(this_node->hub, node_name(i), json, strlen(json));
}

void outbox_send(int node, char *json)
{
	if (node == this_node->self && this_node->member.is_member) { /* before there is a cluster nobody here reads it */
		add_own()->json = json;
		return;
	}
	if (node != this_node->self)
		(void)link_send(this_node->hub, node_name(node), json, strlen(json));
	free(json);
}

void outbox_send_object(int node, json_t *o)
{
	char *json = json_dumps(o, JSON_COMPACT);

	json_decref(o);
	if (json != NULL)
		outbox_send(node, json);
}

void outbox_send_frame(int node, const struct frame *f)
{
	if (node == this_node->self)
		add_own()->frame = *f;
	else
		outbox_send(node, codec_frame(this_node->config, f));
}

void outbox_drain(void)
{
	if (outbox.is_draining)
		return;
	outbox.is_draining = true;
	while (outbox.head != NULL) {
		struct own_frame *f = outbox.head;

		outbox.head = f->next;
		if (outbox.head == NULL)
			outbox.tail = &outbox.head;
		if (f->json != NULL)
			outbox.take_text(this_node->self, f->json, strlen(f->json));
		else
			outbox.take(this_node->self, &f->frame);
		free(f->json);
		free(f);
	}
	outbox.is_draining = false;
}
