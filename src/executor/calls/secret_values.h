/* The decrypted secrets of one call, pool or task. They exist only in memory. Every function accepts NULL, which stands
 * for work without secrets. */
#ifndef CLUSTERD_EXECUTOR_CALLS_SECRET_VALUES_H
#define CLUSTERD_EXECUTOR_CALLS_SECRET_VALUES_H

#include "base/mask.h"
#include "wire/crypto/user_secret.h"

#define SECRET_IN_RESULT_FORMAT                                                                                    \
	"its result contains the secret %.*s, which must not be stored; leave it out, or give the secret a value " \
	"that is no ordinary word"

struct secret_values;

/* Gives NULL for an empty bundle. Errors as bundle_open. From the first success on, this process dumps no core. */
int secret_values_open(const struct secret *secret, struct slice bundle, struct secret_values **ret_values,
                       struct error *error);
struct secret_values *secret_values_hold(struct secret_values *values);
void secret_values_release(struct secret_values *values);

uint32_t secret_values_count(const struct secret_values *values);
bool secret_values_have(const struct secret_values *values, struct slice name);
/* The name of the secret in that variable, or else the variable. */
struct slice secret_values_name(const struct secret_values *values, struct slice variable);
bool secret_values_equal(const struct secret_values *left, const struct secret_values *right);
struct mask *secret_values_mask(struct secret_values *values); /* borrowed */
/* Fails with ERR_DENIED unless `found`, which is from mask_stream_found for that mask, is -1. */
int secret_values_check_result(const struct secret_values *values, int found, struct error *error);
/* Returns `env` with the secrets as its last entries, in place of any variables of the same names. */
const char *const *secret_values_environment(const struct secret_values *values, const char *const *env,
                                             struct arena *arena);
/* Appends a bundle that is encrypted with the key in use. */
void secret_values_seal(const struct secret_values *values, const struct secret *secret, uint64_t nonce,
                        struct buffer *bundle);

#endif
