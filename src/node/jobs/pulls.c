/* What the leader knows about the images on its nodes. Nodes report their pulls as they go, which explains why a task
 * has not started. Before a rollout stops a task, the leader has the job's nodes pull the new image. This is soft
 * state: the leader asks again until it has a recent answer. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "wire/bytes.h"

#include <stdio.h>

#define ASK_EVERY_MS 1000
#define VALID_MS 20000 /* a node keeps an image for longer than this after it was asked for it */

struct known_pull {
	char pin[IMAGE_PIN_SIZE];
	enum image_state state;
	msec heard;
	msec asked; /* 0: no rollout waits for it */
	char text[ALLOCATION_TEXT_MAX];
};

static struct known_pull *find(const struct tenant *tenant, struct slice pin)
{
	for (size_t i = 0; i < tenant->pull_count; i++) {
		if (slice_is(pin, tenant->pulls[i].pin))
			return &tenant->pulls[i];
	}
	return NULL;
}

static struct known_pull *find_or_add(struct tenant *tenant, struct slice pin, msec now)
{
	struct known_pull *pull = find(tenant, pin);
	if (pull != NULL)
		return pull;
	size_t place = 0;
	while (place < tenant->pull_count &&
	       (tenant->pulls[place].heard + VALID_MS > now || tenant->pulls[place].asked + VALID_MS > now))
		place++;
	mem_grow(tenant->pulls, tenant->pull_capacity, place + 1);
	tenant->pull_count += place == tenant->pull_count;
	pull = &tenant->pulls[place];
	*pull = (struct known_pull){.state = IMAGE_PULLING, .heard = now};
	snprintf(pull->pin, sizeof pull->pin, "%.*s", SLICE_ARGS(pin));
	return pull;
}

void pulls_reported(struct node *node, uint64_t member, const Clusterd__Wire__PullReport *report)
{
	msec now = node->host->clock.now(node->context);
	if (report->pin.len == 0 || report->pin.len >= IMAGE_PIN_SIZE || report->state > IMAGE_FAILED)
		return;
	struct known_pull *pull = find_or_add(tenant_of(node->placing, member), to_slice(report->pin), now);
	pull->state = (enum image_state)report->state;
	pull->heard = now;
	size_t size = report->text.len < sizeof pull->text ? report->text.len : sizeof pull->text - 1;
	for (size_t i = 0; i < size; i++) /* it may end up in the log, which takes only whole characters */
		pull->text[i] = (char)(report->text.data[i] >= ' ' && report->text.data[i] <= '~' ? report->text.data[i]
		                                                                                  : '?');
	pull->text[size] = '\0';
}

static void ask(struct node *node, const struct tenant *tenant, const struct job_settings *settings)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	Clusterd__Wire__ImagePull pull = CLUSTERD__WIRE__IMAGE_PULL__INIT;
	const struct image_settings *image = &settings->isolation.image;
	const struct secret_use use = {SLICE(IMAGE_SECRET_VARIABLE), image->secret};
	struct buffer secrets = BUFFER_EMPTY;
	secrets_bundle(node, (struct secret_uses){&use, image->secret.size != 0}, &secrets);
	pull.name = to_bytes(image->name);
	pull.pin = to_bytes(image->pin);
	pull.secrets = to_bytes(buffer_slice(&secrets));
	message.pull = &pull;
	tenant_send(node, tenant, &message);
	buffer_finish(&secrets);
}

/* Whether the task's replacement may run on the same node, which may not have the image yet. */
static bool needs_pull(const struct node *node, const struct allocation *old, const struct image_settings *image)
{
	const struct node_use *use = old->use;
	struct gossip_member member;
	return !slice_equal(old->definition->job->isolation.image.pin, image->pin) && use->alive && use->eligible &&
	       use->drain == DRAIN_NONE && strstr(use->tags, "\"" TAG_NO_IMAGES "\"") == NULL &&
	       gossip_find(node->gossip, use->id, &member) && versions_of_member(&member) >= FEATURE_IMAGES;
}

enum image_state pulls_prepare(struct node *node, const struct job *job, struct error *error)
{
	const struct job_settings *settings = job_placed_definition(job)->job;
	const struct image_settings *image = &settings->isolation.image;
	enum image_state state = IMAGE_READY;
	msec now = node->host->clock.now(node->context);
	if (image->name.size == 0 || node->host->images.pull == NULL)
		return IMAGE_READY;
	for (const struct allocation *old = job->allocations; old != NULL; old = allocation_next(old)) {
		struct tenant *tenant = tenant_of(node->placing, old->node);
		if (!tenant->up || !needs_pull(node, old, image))
			continue;
		struct known_pull *pull = find_or_add(tenant, image->pin, now);
		bool recent = pull->heard + VALID_MS > now;
		if (pull->state == IMAGE_READY && recent)
			continue;
		if (pull->state == IMAGE_FAILED && pull->asked != 0 && pull->asked + VALID_MS > now) {
			pull->asked = 0;
			error_set(error, ERR_IO, "node %s %s", old->use->name, pull->text);
			return IMAGE_FAILED;
		}
		state = IMAGE_PULLING;
		if (pull->asked != 0 && now < pull->asked + ASK_EVERY_MS)
			continue;
		if (pull->state != IMAGE_PULLING)
			pull->text[0] = '\0';
		pull->state = IMAGE_PULLING;
		pull->asked = now;
		ask(node, tenant, settings);
	}
	return state;
}

bool pulls_explain(const struct node *node, const struct job *job, struct buffer *why)
{
	const struct image_settings *image = &job_placed_definition(job)->job->isolation.image;
	msec now = node->host->clock.now(node->context);
	for (const struct allocation *one = job->allocations; one != NULL && image->name.size != 0;
	     one = allocation_next(one)) {
		const struct known_pull *pull = find(tenant_of(node->placing, one->node), image->pin);
		if (pull == NULL || pull->state != IMAGE_PULLING || pull->heard + VALID_MS < now)
			continue;
		buffer_format(why, "node %s is pulling %.*s%s%s", one->use->name, SLICE_ARGS(image->name),
		              pull->text[0] != '\0' ? ": " : "", pull->text);
		return true;
	}
	return false;
}
