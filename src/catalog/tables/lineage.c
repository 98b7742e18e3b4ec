/* Reads the lineage of the cluster. The first restore writes it (catalog/file/copy.c); until then it is the cluster id. */
#include "catalog/tables/lineage.h"

int catalog_lineage(struct catalog *catalog, struct buffer *ret_id)
{
	int code = catalog_meta_text(catalog, "lineage_id", ret_id);
	return code != 0 || ret_id->size != 0 ? code : catalog_meta_text(catalog, "cluster_id", ret_id);
}
