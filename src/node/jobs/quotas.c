/* Gives the scheduler the quotas of the catalog, and tells others what the scheduler has counted for each owner. */
#include "catalog/tables/jobs/policy.h"
#include "node/jobs/placing_internal.h"

static struct quota find_quota(void *context, struct slice owner)
{
	struct node *node = context;
	struct quota limits = NO_QUOTA;
	struct error error;
	int code = catalog_quota_of(node->catalog, owner, &limits);
	if (code != 0) {
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	return limits;
}

void quotas_tell(struct node *node)
{
	scheduler_set_quotas(node->placing->scheduler, find_quota, node);
}

void quotas_effect(struct node *node, const struct effect *effect)
{
	if (effect->kind == EFFECT_QUOTAS_CHANGED)
		quotas_tell(node);
}

bool job_awaits_quota(const struct node *node, const struct job *job)
{
	return node->placing->leading && scheduler_is_over_quota(node->placing->scheduler, job->id);
}

struct quota quotas_used_by(const struct node *node, struct slice owner)
{
	return node->placing->leading ? scheduler_used_by(node->placing->scheduler, owner) : (struct quota){0};
}

void quotas_list_people(const struct node *node, struct buffer *out)
{
	if (node->placing->leading)
		scheduler_list_people(node->placing->scheduler, out);
}
