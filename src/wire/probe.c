/* Writes a probe, and reads its response; see probe.h. */
#include "wire/probe.h"

#include "base/json.h"

Clusterd__Wire__Request *probe_request(struct probe *probe)
{
	clusterd__wire__request__init(&probe->request);
	clusterd__wire__status__init(&probe->body);
	probe->body.seen = PROBE_SEEN;
	probe->request.consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL;
	probe->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	probe->request.status = &probe->body;
	return &probe->request;
}

struct slice probe_member(struct slice payload, const char *name)
{
	struct slice value;
	bool found = json_check(payload, NULL) == 0 && json_kind(json_trim(payload)) == JSON_OBJECT &&
	             json_member(json_trim(payload), slice_of(name), &value);
	return found ? value : SLICE("null");
}
