#!/bin/sh
# Doubles its argument. Stored in the catalog as a file of the process Double.
echo $(($1 * 2))
