/* See host_paths.h. */
#include "host_paths.h"

#include "ask.h"

#include "base/name_map.h"
#include "coordinator/forecast.h"
#include "queries/instance_statements.h"

static void warn_of(struct slice process, const char *path)
{
	print_error("warning: %.*s is reused without comparing %s; if that has changed, add --rerun %.*s",
	            SLICE_ARGS(process), path, SLICE_ARGS(process));
}

void host_paths_warn_of_instance(struct context *context, uint64_t id)
{
	struct slice rows;
	if (try_json(context, SQL(SQL_REUSED_HOST_PATHS, DECIMAL(id)), &rows) != 0)
		return;
	JSON_EACH (row, rows)
		warn_of(slice_of(cell_text(context, row, 0)), cell_text(context, row, 1));
}

void host_paths_warn_of_forecast(const struct forecast *forecast)
{
	struct name_map warned = {0};
	struct buffer path = BUFFER_EMPTY;
	for (size_t i = 0; i < forecast->count; i++) {
		const struct forecast_step *step = &forecast->steps[i];
		if (step->action != FORECAST_REUSE || name_map_get(&warned, step->process->name) != NULL)
			continue;
		buffer_clear(&path);
		step_find_host_path(
			&(struct step_key_input){SLICE(""), step->process, text_slice(step->args), WORDS_NORMAL, 0},
			true, &path);
		if (path.size != 0 && name_map_add(&warned, step->process->name, step))
			warn_of(step->process->name, buffer_string(&path));
	}
	buffer_finish(&path);
	name_map_finish(&warned);
}
