/* Part of the migration to schema 5: the views that the command line, the HTTP API and the web UI share. */
#ifndef CLUSTERD_CATALOG_SCHEMA5_LISTINGS_H
#define CLUSTERD_CATALOG_SCHEMA5_LISTINGS_H

#define SCHEMA_5_LISTINGS ""

#endif
