/* The tag by which the scheduler and the dispatcher recognize an agent with the option only-selected. */
#ifndef CLUSTERD_RECORDS_NODE_TAGS_H
#define CLUSTERD_RECORDS_NODE_TAGS_H

/* A node with this tag gets only work that names it in `nodes`, or requires one of its tags in `on`. */
#define TAG_ONLY_SELECTED "clusterd.only-selected"

/* The leader gives a node this tag, followed by the one user whose personal jobs it runs, or by ANY_PERSON. */
#define TAG_PEOPLE "clusterd.people="
#define ANY_PERSON "*"
/* The leader adds this one for a while, followed by a user whose task the node could not start (node/jobs/owner_faults.c). */
#define TAG_FAULT "clusterd.fault="

#endif
