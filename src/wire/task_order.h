/* Reads the parts of a TaskOrder that are spread over several fields, or may be absent. The results borrow from it. */
#ifndef CLUSTERD_WIRE_TASK_ORDER_H
#define CLUSTERD_WIRE_TASK_ORDER_H

#include "proto/wire.pb-c.h"
#include "records/bytes.h"
#include "workflow/jobs/job.h"

/* `i` is less than JOB_VOLUMES_MAX. */
static inline struct job_volume task_volume(const Clusterd__Wire__TaskOrder *order, size_t i)
{
	return (struct job_volume){
		.name = to_slice(order->volumes[i]->name),
		.path = to_slice(order->volumes[i]->value),
		.shared = order->shared_volumes >> i & 1,
		.read_only = order->read_only_volumes >> i & 1,
		.copy = order->copied_volumes >> i & 1,
		.seed = i < order->n_volume_seeds ? to_slice(order->volume_seeds[i]) : SLICE(""),
		.import = i < order->n_volume_imports ? to_slice(order->volume_imports[i]) : SLICE(""),
		.subpath = i < order->n_volume_subpaths ? to_slice(order->volume_subpaths[i]) : SLICE(""),
	};
}

static inline struct container_mount task_mount(const Clusterd__Wire__TaskMount *mount)
{
	return (struct container_mount){(enum mount_from)mount->from,
	                                to_slice(mount->target),
	                                to_slice(mount->source),
	                                mount->read_only != 0,
	                                mount->size,
	                                mount->create != 0};
}

static inline bool task_has_network(const Clusterd__Wire__TaskOrder *order)
{
	return order->isolation != NULL && order->isolation->n_inner_ports != 0;
}

static inline bool task_in_cluster_network(const Clusterd__Wire__TaskOrder *order)
{
	return task_has_network(order) && order->isolation->in_cluster_network;
}

/* The `to` of a port; 0: the same number as outside. */
static inline uint16_t task_inner_port(const Clusterd__Wire__TaskOrder *order, size_t i)
{
	return task_has_network(order) && i < order->isolation->n_inner_ports
	               ? (uint16_t)order->isolation->inner_ports[i]
	               : 0;
}

#endif
