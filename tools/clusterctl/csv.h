/* Prints CSV (RFC 4180) on standard output. */
#ifndef CLUSTERCTL_CSV_H
#define CLUSTERCTL_CSV_H

#include "client.h"

/* Prints one field. An apostrophe keeps a spreadsheet from evaluating the text as a formula. */
void csv_print_text(struct slice text, bool always_quote);
/* Prints the header and the rows of a query. Text is quoted, numbers are not, and NULL is an empty field. */
void csv_print_rows(const struct reply *reply, bool for_spreadsheet);

#endif
