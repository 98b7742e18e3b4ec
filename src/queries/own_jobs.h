/* The cluster's own jobs, for backups, the ingress and notices. A client registers a file with one of these paths, whose
 * text is a JSON object of options. The node replaces that file by the definitions, so a command line in them is always
 * one that the node's release can run. */
#ifndef CLUSTERD_QUERIES_OWN_JOBS_H
#define CLUSTERD_QUERIES_OWN_JOBS_H

#include "base/arena.h"
#include "base/error.h"
#include "proto/wire.pb-c.h"

/* These take the options of `backup configure` without their dashes. `env`, `secret` and `node` are arrays, and the
 * others are strings. */
#define OWN_BACKUP "<backup>"
#define OWN_BACKUP_SETUP "<backup setup>"
#define OWN_BACKUP_TOOL "<backup tool>" /* This is the name of a PART_BACKUP_TOOL beside OWN_BACKUP. */
#define BACKUP_DEFAULT_SCHEDULE "0 3 * * *"
#define BACKUP_DEFAULT_LIMIT "12h"
extern const char *const backup_keep_options[]; /* These have their dashes, and end with NULL. */

/* This takes these options:
 *
 *   front       the options of caddy_write_front, and `program`
 *   nodes       an array of names, which is empty for all nodes
 *   clusterctl  the path to use on a node that has none in its PATH
 *   acme        whether certificates come from an ACME directory, which needs the issuer */
#define OWN_INGRESS "<ingress>"

#define OWN_WEBHOOK "<webhook>"     /* This takes `url-secret` and `format`, and defines WEBHOOK_WORKFLOW. */
#define OWN_HEARTBEAT "<heartbeat>" /* This takes `url-secret` and `schedule`. */
#define WEBHOOK_WORKFLOW "ClusterdNotice"

/* Whether the request registers one such file, and nothing else. */
bool own_jobs_are_requested(const Clusterd__Wire__Request *request);
/* Gives such a request a new body and new parts, in the arena. Returns ERR_INVALID for malformed or unknown options. */
int own_jobs_define(Clusterd__Wire__Request *request, struct arena *arena, struct error *error);

#endif
