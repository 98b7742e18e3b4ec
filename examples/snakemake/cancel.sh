#!/bin/sh
# Stops the jobs whose ids are the arguments.
code=0
for id; do
	clusterctl job stop "$id" || code=1
done
exit $code
