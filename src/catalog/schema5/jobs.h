/* Part of the migration to schema 5: schedules, rollouts and volumes. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_JOBS_H
#define CLUSTERD_CATALOG_SCHEMA5_JOBS_H

#define SCHEMA_5_JOBS ""

#endif
