#!/bin/sh
# Tells Snakemake the state of the job whose id is $1.
row=$(clusterctl sql "SELECT state FROM job WHERE id = $1" -o jsonl)
case $?:$row in
0:*completed*) echo success ;;
0:*failed* | 0:*stopped* | 0:)
	echo "See: clusterctl job status $1; clusterctl job logs $1 --stderr" >&2
	echo failed
	;;
# A job goes on while no node is reachable (3) or there is no leader (4).
[034]:*) echo running ;;
*) exit 1 ;;
esac
