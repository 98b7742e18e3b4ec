/* What an extension borrows from the node: options, logging, metrics, timers, descriptor watches, a worker thread and a
 * client. Each is recorded with its extension, so that nothing calls into a library that has been unloaded. */
#include "extension/internal.h"

#include "client/client.h"
#include "net/jobs.h"

#include <stdio.h>

struct clusterd_timer {
	LIST_ENTRY(clusterd_timer) entry;
	struct loop *loop;
	struct loop_timer *timer;
	struct clusterd_extension *extension;
	clusterd_callback *callback;
	void *context;
};

struct clusterd_io {
	LIST_ENTRY(clusterd_io) entry;
	struct loop_watch *watch;
	struct clusterd_extension *extension;
	clusterd_io_callback *callback;
	void *context;
};

struct work_item {
	struct job job;
	struct clusterd_extension *extension;
	clusterd_callback *run;
	clusterd_callback *done;
	void *context;
};

int clusterd_error_set(struct clusterd_error *error, int code, const char *format, ...)
{
	struct error formatted;
	va_list args;
	if (error == NULL)
		return code;
	va_start(args, format);
	error_setv(&formatted, ERR_IO, format, args);
	va_end(args);
	error->code = code;
	snprintf(error->text, sizeof error->text, "%s", formatted.text);
	return code;
}

static const char *next_word(const char *word)
{
	return word + strlen(word) + 1;
}

const char *clusterd_extension_option_key(const struct clusterd_extension *extension, size_t index)
{
	const struct buffer *options = &extension->options;
	size_t at = 0;
	for (; at < options->size && index > 0; index--)
		at = (size_t)(next_word(next_word(options->data + at)) - options->data);
	return at < options->size ? options->data + at : NULL;
}

const char *clusterd_extension_option(const struct clusterd_extension *extension, const char *key)
{
	const char *value = NULL;
	const char *known;
	for (size_t i = 0; (known = clusterd_extension_option_key(extension, i)) != NULL; i++) {
		if (strcmp(known, key) == 0)
			value = next_word(known);
	}
	return value;
}

void clusterd_extension_show_option(struct clusterd_extension *extension, const char *key)
{
	const char *known;
	for (size_t i = 0; (known = clusterd_extension_option_key(extension, i)) != NULL; i++)
		extension->shows_option[i] |= strcmp(known, key) == 0;
}

const char *clusterd_extension_directory(const struct clusterd_extension *extension)
{
	return extension->directory;
}

static _Thread_local struct buffer *warnings;

void resources_collect_warnings(struct buffer *out)
{
	warnings = out;
}

void clusterd_extension_log(const struct clusterd_extension *extension, enum clusterd_log_level level,
                            const char *format, ...)
{
	static const enum log_level levels[] = {LOG_ERROR, LOG_WARNING, LOG_INFO, LOG_DEBUG};
	struct buffer text = BUFFER_EMPTY;
	va_list args;
	va_start(args, format);
	buffer_formatv(&text, format, args);
	va_end(args);
	log_write((unsigned)level <= CLUSTERD_LOG_DEBUG ? levels[level] : LOG_DEBUG, extension->name, "%s",
	          buffer_string(&text));
	if (warnings != NULL && level == CLUSTERD_LOG_WARNING)
		buffer_format(warnings, "warning: %s\n", buffer_string(&text));
	buffer_finish(&text);
}

int clusterd_extension_metric(struct clusterd_extension *extension, const char *name, int64_t value)
{
	size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_");
	size_t i = 0;
	if (length == 0 || length > METRIC_NAME_MAX || name[length] != '\0')
		return CLUSTERD_ERR_INVALID;
	while (i < extension->metric_count && strcmp(extension->metrics[i].name, name) != 0)
		i++;
	if (i == EXTENSION_METRICS_MAX)
		return CLUSTERD_ERR_LIMIT;
	if (i == extension->metric_count)
		memcpy(extension->metrics[extension->metric_count++].name, name, length + 1);
	extension->metrics[i].value = value;
	return 0;
}

/* Timers and descriptors */

int64_t clusterd_extension_now_ms(const struct clusterd_extension *extension)
{
	return loop_now(extension->runtime->loop);
}

static void timer_due(void *context)
{
	const struct clusterd_timer *timer = context;
	AS_EXTENSION(timer->extension, timer->callback(timer->context));
}

struct clusterd_timer *clusterd_timer_create(struct clusterd_extension *extension, clusterd_callback *callback,
                                             void *context)
{
	struct clusterd_timer *timer = mem_zero(sizeof *timer);
	timer->loop = extension->runtime->loop;
	timer->extension = extension;
	timer->callback = callback;
	timer->context = context;
	timer->timer = loop_timer_create(timer->loop, timer_due, timer);
	LIST_INSERT_HEAD(&extension->timers, timer, entry);
	return timer;
}

void clusterd_timer_set(struct clusterd_timer *timer, int64_t delay_ms)
{
	msec now = loop_now(timer->loop);
	loop_timer_set(timer->timer, delay_ms < 0 || delay_ms >= MSEC_NEVER - now ? MSEC_NEVER : now + delay_ms);
}

void clusterd_timer_destroy(struct clusterd_timer *timer)
{
	if (timer == NULL)
		return;
	LIST_REMOVE(timer, entry);
	loop_timer_destroy(timer->timer);
	mem_free(timer);
}

static void io_ready(void *context, bool readable, bool writable)
{
	const struct clusterd_io *io = context;
	AS_EXTENSION(io->extension, io->callback(io->context, readable, writable));
}

struct clusterd_io *clusterd_io_create(struct clusterd_extension *extension, int descriptor,
                                       clusterd_io_callback *callback, void *context)
{
	struct clusterd_io *io = mem_zero(sizeof *io);
	io->extension = extension;
	io->callback = callback;
	io->context = context;
	io->watch = loop_watch_create(extension->runtime->loop, descriptor, io_ready, io);
	loop_watch_set(io->watch, true, false);
	LIST_INSERT_HEAD(&extension->watches, io, entry);
	return io;
}

void clusterd_io_set(struct clusterd_io *io, bool reading, bool writing)
{
	loop_watch_set(io->watch, reading, writing);
}

void clusterd_io_destroy(struct clusterd_io *io)
{
	if (io == NULL)
		return;
	LIST_REMOVE(io, entry);
	loop_watch_destroy(io->watch);
	mem_free(io);
}

/* The worker thread */

static void work_run(struct job *job)
{
	struct work_item *item = (struct work_item *)job;
	crashes_watch_worker(item->extension);
	AS_EXTENSION(item->extension, item->run(item->context));
}

static void work_done(struct job *job)
{
	struct work_item *item = (struct work_item *)job;
	if (item->done != NULL && item->extension->state != EXTENSION_FAILED)
		AS_EXTENSION(item->extension, item->done(item->context));
	mem_free(item);
}

static void worker_ready(void *context, bool readable, bool writable)
{
	struct clusterd_extension *extension = context;
	(void)readable;
	(void)writable;
	jobs_collect(extension->worker);
	if (jobs_idle(extension->worker))
		loader_worker_idle(extension);
}

int clusterd_extension_work(struct clusterd_extension *extension, clusterd_callback *run, clusterd_callback *done,
                            void *context)
{
	if (extension->state != EXTENSION_RUNNING)
		return CLUSTERD_ERR_CLOSED;
	if (extension->worker == NULL) {
		if (jobs_create("extension", &extension->worker) != 0)
			return CLUSTERD_ERR_IO;
		extension->worker_watch = loop_watch_create(
			extension->runtime->loop, jobs_descriptor(extension->worker), worker_ready, extension);
		loop_watch_set(extension->worker_watch, true, false);
	}
	struct work_item *item = mem_alloc(sizeof *item);
	*item = (struct work_item){{.run = work_run, .done = work_done}, extension, run, done, context};
	jobs_give(extension->worker, &item->job);
	return 0;
}

bool resources_worker_idle(const struct clusterd_extension *extension)
{
	return extension->worker == NULL || jobs_idle(extension->worker);
}

void resources_finish_work(struct clusterd_extension *extension)
{
	loop_watch_destroy(extension->worker_watch);
	jobs_destroy(extension->worker);
	extension->worker_watch = NULL;
	extension->worker = NULL;
	mem_free(extension->worker_stack);
	extension->worker_stack = NULL;
}

/* The client */

static void client_ready(void *context, bool readable, bool writable)
{
	struct clusterd_extension *extension = context;
	(void)readable;
	(void)writable;
	AS_EXTENSION(extension, clusterd_client_dispatch(extension->client));
}

static void client_timer_due(void *context)
{
	struct clusterd_extension *extension = context;
	extension->client_due = MSEC_NEVER;
	AS_EXTENSION(extension, clusterd_client_dispatch(extension->client));
}

void resources_schedule_client(struct clusterd_extension *extension)
{
	int timeout = extension->client != NULL ? clusterd_client_timeout_ms(extension->client) : -1;
	msec due = loop_now(extension->runtime->loop) + timeout;
	if (timeout < 0 || due >= extension->client_due)
		return;
	extension->client_due = due;
	loop_timer_set(extension->client_timer, due);
}

struct clusterd_client *clusterd_extension_client(struct clusterd_extension *extension)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	options.namespace_name = "";
	struct loop *loop = extension->runtime->loop;
	struct clusterd_error error;
	if (extension->client != NULL)
		return extension->client;
	options.addresses = extension->runtime->socket_path;
	options.name = extension->name;
	if (clusterd_client_create(&options, &extension->client, &error) != 0) {
		log_write(LOG_ERROR, extension->name, "cannot create a client: %s", error.text);
		return NULL;
	}
	extension->client->in_node = true;
	extension->client_due = MSEC_NEVER;
	extension->client_timer = loop_timer_create(loop, client_timer_due, extension);
	extension->client_watch = loop_watch_create(loop, clusterd_client_descriptor(extension->client), client_ready,
	                                            extension);
	loop_watch_set(extension->client_watch, true, false);
	return extension->client;
}

void resources_release(struct clusterd_extension *extension)
{
	for (struct clusterd_timer *timer = LIST_FIRST(&extension->timers), *next; timer != NULL; timer = next) {
		next = LIST_NEXT(timer, entry);
		clusterd_timer_destroy(timer);
	}
	for (struct clusterd_io *io = LIST_FIRST(&extension->watches), *next; io != NULL; io = next) {
		next = LIST_NEXT(io, entry);
		clusterd_io_destroy(io);
	}
	loop_watch_destroy(extension->client_watch);
	loop_timer_destroy(extension->client_timer);
	if (extension->client != NULL && extension->client->users != 0)
		log_write(LOG_WARNING, extension->name,
		          "the extension did not destroy its watches, leases or workers; its client is leaked");
	else
		clusterd_client_destroy(extension->client);
	extension->client_watch = NULL;
	extension->client_timer = NULL;
	extension->client = NULL;
	extension->metric_count = 0;
}
