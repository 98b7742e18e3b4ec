/* See deploy.h. */
#include "apps/deploy.h"

#include "apps/job_text.h"
#include "base/json.h"
#include "records/name_patterns.h"

#include <string.h>

static void set_workflows(struct job_text *job, const char *patterns)
{
	struct buffer list = BUFFER_EMPTY;
	struct slice rest = slice_of(patterns);
	for (struct slice pattern; patterns[0] != '\0' && name_patterns_next(&rest, &pattern);) {
		buffer_append_string(&list, list.size != 0 ? ", " : "");
		json_quote(&list, pattern);
	}
	job_text_set(job, "workflows", "[%s]", buffer_string(&list));
	buffer_finish(&list);
}

void deploy_write_job(const struct deployment *deployment, struct buffer *out)
{
	struct job_text *job = job_text_begin(deployment->name);
	job_text_set(job, "type", "worker");
	if (deployment->move != NULL)
		job_text_set(job, "move", "%s", deployment->move);
	if (deployment->image != NULL)
		job_text_set(job, "image", "%s", job_text_quote(job, deployment->image));
	if (deployment->command.count != 0)
		job_text_set_list(job, "exec", deployment->command.all, deployment->command.count);
	if (deployment->prepare != NULL)
		job_text_set(job, "prepare", "%s", job_text_quote(job, deployment->prepare));
	if (deployment->count_max != NULL)
		job_text_set(job, "count", "{min: %s, max: %s}", deployment->count, deployment->count_max);
	else if (deployment->count != NULL)
		job_text_set(job, "count", "%s", deployment->count);
	if (deployment->idle != NULL)
		job_text_set(job, "idle", "%lldms", (long long)*deployment->idle);
	if (deployment->workflows != NULL)
		set_workflows(job, deployment->workflows);
	job_text_set_variables(job, "env", deployment->env.all, deployment->env.count);
	job_text_set_variables(job, "secrets", deployment->secrets.all, deployment->secrets.count);
	if (deployment->files.count != 0)
		job_text_set(job, "files", "[\n    %s\n  ]",
		             job_text_join(job, deployment->files.all, deployment->files.count, ",\n    "));
	job_text_end(job, out);
}
