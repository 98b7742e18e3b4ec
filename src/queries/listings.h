/* The statements that the HTTP API shares with clusterctl. */
#include "queries/builds.h"
#include "queries/cluster.h"
#include "queries/volumes.h"
#include "queries/workflows.h"
