/* Warns when a workflow that is called with `@latest` changes in a way that running instances cannot follow. */
#include "workflow/check/check.h"
#include "workflow/check/check_namespace.h"
#include "workflow/definitions/latest.h"

void check_loops_follow(struct checker *checker)
{
	for (uint32_t i = 0; i < checker->declared_count; i++) {
		const struct declared *declared = &checker->declared[i];
		const struct definition *definition = declared->definition;
		const struct definition *before = check_registered(checker, definition->name, 0);
		if (!declared->called_latest || before == NULL)
			continue;
		const struct signal_type *signal = latest_foreign_signal(before, definition);
		if (signal == NULL && latest_has_signature(definition, before))
			continue;
		const char *why = signal == NULL
		                          ? "its signature has changed"
		                          : check_format(checker, "signal `%.*s` is new or has another type or key",
		                                         SLICE_ARGS(signal->name));
		struct diagnostic *diagnostic = diagnostics_warning(
			checker->diagnostics, declared->syntax->name.span,
			"running instances will not take up this version of `%.*s` through `@latest`, because %s",
			SLICE_ARGS(definition->name), why);
		diagnostics_hint(checker->diagnostics, diagnostic, "cancel them and start new ones");
	}
}
