/* Part of migration 13: whether `admin` has registered a unit, or applied a revision. See records/registrar.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_REGISTRARS_H
#define CLUSTERD_CATALOG_SCHEMA13_REGISTRARS_H

/* clang-format off */
#define SCHEMA_13_REGISTRARS \
	"ALTER TABLE unit ADD COLUMN by_admin INTEGER;" \
	"ALTER TABLE project_source ADD COLUMN by_admin INTEGER;"
/* clang-format on */

#endif
