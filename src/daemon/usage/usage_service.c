/* See usage_service.h. One thread takes the samples, stores them and reads them. Another measures the directories of
 * jobs, which can take long, or hang with a disk. */
#include "daemon/usage/usage_service.h"

#include "base/memory.h"
#include "daemon/usage/usage_report.h"
#include "records/namespace.h"
#include "executor/tasks/task_usage.h"
#include "executor/tasks/volume_files.h"
#include "net/jobs_watch.h"
#include "os/clock.h"
#include "os/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define READINGS_MAX 32
#define REST_FACTOR 500 /* the pause after measuring directories is this many times its CPU time */
#define KILLS_REMEMBERED 1024

struct usage_service {
	struct loop *loop;
	const struct config *config;
	const struct allocations *allocations;
	struct gatherer *gatherer; /* NULL while the service is destroyed */
	struct jobs *jobs;
	struct jobs *disk_jobs;
	struct errand *disks; /* the last measurement of directories */
	struct loop_watch *watch;
	struct loop_timer *timer;
	struct buffer present;
	uint32_t readings;
	uint64_t killed[KILLS_REMEMBERED]; /* The end of a task is reported until it is acknowledged. */
	size_t kill_count;

	/* Only the thread uses these. */
	char *directory;
	struct usage_store store;
	struct errand *last; /* the last sample, with its tasks and table */
	bool failing;
};

/* A sample, a measurement of directories, a kill or a reading, on its way to a thread and back. */
struct errand {
	struct job job;
	struct usage_service *service;
	msec now, wall;
	msec rest; /* how long to wait for the next measurement of directories */
	struct arena arena;
	struct task_usage *tasks;
	size_t task_count;
	uint64_t busy_ms; /* CPU time of the machine since it started */
	struct usage_series *table;
	struct usage_series *directories; /* a set of "JOB PATH", so that a shared volume counts once */
	struct buffer json;
	/* These members are used by a request that reads samples. */
	uint64_t connection;
	uint32_t stream;
	msec span, until;
	struct usage_report report;
};

static struct errand *errand_create(struct usage_service *service, void (*run)(struct job *),
                                    void (*done)(struct job *))
{
	struct errand *errand = mem_zero(sizeof *errand);
	*errand = (struct errand){.job = {.run = run, .done = done},
	                          .service = service,
	                          .now = loop_now(service->loop),
	                          .wall = loop_wall(service->loop),
	                          .report.node = service->config->name};
	return errand;
}

static void errand_destroy(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	if (errand == NULL)
		return;
	usage_table_finish(&errand->table);
	usage_table_finish(&errand->directories);
	buffer_finish(&errand->json);
	arena_finish(&errand->arena);
	mem_free(errand);
}

static void store_run(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	struct usage_service *service = errand->service;
	struct error error;
	bool failing = usage_store_add(&service->store, errand->table, errand->wall, &error) != 0;
	if (failing && !service->failing)
		log_write(LOG_WARNING, "usage", "samples of CPU, memory and disk are not kept: %s", error.text);
	service->failing = failing;
}

static void forget_run(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	struct error error;
	if (usage_store_forget(&errand->service->store, errand->report.job, &error) != 0)
		log_write(LOG_WARNING, "usage", "the samples of a deleted namespace remain: %s", error.text);
}

void usage_service_forget(struct usage_service *service, const char *prefix)
{
	if (service == NULL)
		return;
	struct errand *errand = errand_create(service, forget_run, errand_destroy);
	errand->report.job = arena_string(&errand->arena, slice_of(prefix));
	jobs_give(service->jobs, &errand->job);
}

/* ---- Sampling ---- */

static void add_directory(void *context, struct slice job, const char *path)
{
	char *name = mem_format("%.*s %s", SLICE_ARGS(job), path);
	usage_table_at(&((struct errand *)context)->directories, name, 0);
	mem_free(name);
}

static void disks_run(struct job *job)
{
	struct errand *disks = (struct errand *)job;
	struct error error;
	uint64_t bytes;
	int64_t start = clock_us(CLOCK_THREAD_CPUTIME_ID);
	for (struct usage_series *directory = disks->directories; directory != NULL; directory = directory->hh.next) {
		char *path = directory->name;
		const char *name = strsep(&path, " ");
		if (volume_measure(path, &bytes, &error) == 0)
			usage_table_at(&disks->table, name, 0)->disk += bytes;
	}
	disks->rest = (clock_us(CLOCK_THREAD_CPUTIME_ID) - start) * REST_FACTOR / 1000;
}

static void disks_done(struct job *job)
{
	struct errand *disks = (struct errand *)job;
	errand_destroy((struct job *)disks->service->disks);
	disks->service->disks = disks;
}

static void measure_disks(struct usage_service *service)
{
	jobs_collect(service->disk_jobs);
	if (!jobs_idle(service->disk_jobs) || loop_now(service->loop) < service->disks->now + service->disks->rest)
		return;
	struct errand *disks = errand_create(service, disks_run, disks_done);
	task_usage_directories(service->allocations, add_directory, disks);
	jobs_give(service->disk_jobs, &disks->job);
}

static uint64_t machine_busy_ms(void)
{
	char line[256] = "cpu";
	char *at = line + strlen(line);
	uint64_t ticks = 0;
	FILE *file = fopen("/proc/stat", "re");
	bool found = file != NULL && fgets(line, sizeof line, file) != NULL;
	for (int i = 0; found && i < 7; i++) { /* user, nice, system, idle, iowait, irq, softirq */
		uint64_t value = strtoull(at, &at, 10);
		ticks += i == 3 || i == 4 ? 0 : value;
	}
	if (file != NULL)
		fclose(file);
	return ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
}

/* It leaves CPU time in cpu_sum. */
static void sample_machine(struct errand *sample, const struct errand *last)
{
	struct usage_point *point = usage_table_at(&sample->table, USAGE_MACHINE, sample->wall);
	struct statvfs disk;
	sample->busy_ms = machine_busy_ms();
	point->cpu_sum = sample->busy_ms > last->busy_ms ? sample->busy_ms - last->busy_ms : 0;
	point->memory = resident_of_machine();
	if (statvfs(sample->service->config->data_dir, &disk) == 0)
		point->disk = (uint64_t)(disk.f_blocks - disk.f_bfree) * disk.f_frsize;
}

static void sample_run(struct job *job)
{
	struct errand *sample = (struct errand *)job;
	struct usage_service *service = sample->service;
	const struct errand *last = service->last != NULL ? service->last : &(struct errand){.now = sample->now};
	uint64_t elapsed = (uint64_t)(sample->now - last->now);
	sample_machine(sample, last);
	task_usage_sample(sample->tasks, sample->task_count);
	for (const struct task_usage *task = sample->tasks; task < sample->tasks + sample->task_count; task++) {
		if (task->supervisor <= 1)
			continue;
		struct usage_point *point = usage_table_at(&sample->table, task->job, sample->wall);
		point->cpu_sum += task_usage_cpu_since(task, last->tasks, last->task_count);
		point->memory += resident_total(&task->memory);
	}
	for (struct usage_series *series = sample->table; series != NULL; series = series->hh.next) {
		struct usage_point *point = series->points;
		point->count = elapsed > 0;
		point->cpu = point->cpu_sum = elapsed > 0 ? point->cpu_sum * 1000 / elapsed : 0;
	}
	store_run(job);
	usage_report_write(&sample->report, sample->table, &sample->json);
	errand_destroy((struct job *)service->last);
	service->last = sample;
}

/* All nodes sample just after the start of a step, so that each step has one sample. */
static void sample_done(struct job *job)
{
	struct errand *sample = (struct errand *)job;
	struct usage_service *service = sample->service;
	msec wall = loop_wall(service->loop) + 1000;
	task_usage_keep(service->allocations, sample->tasks, sample->task_count, sample->now);
	buffer_clear(&service->present);
	buffer_append_slice(&service->present, buffer_slice(&sample->json));
	loop_timer_set(service->timer, loop_now(service->loop) + 1100 + USAGE_STEP_MS - wall % USAGE_STEP_MS);
}

static void on_timer(void *context)
{
	struct usage_service *service = context;
	struct errand *sample = errand_create(service, sample_run, sample_done);
	measure_disks(service);
	sample->tasks = task_usage_list(service->allocations, &sample->arena, &sample->task_count);
	for (const struct task_usage *task = sample->tasks; task < sample->tasks + sample->task_count; task++) {
		if (task->pid <= 0)
			continue;
		struct usage_point *point = usage_table_at(&sample->table, task->job, sample->wall);
		point->disk = usage_table_at(&service->disks->table, task->job, 0)->disk;
		point->version = task->version > point->version ? task->version : point->version;
	}
	jobs_give(service->jobs, &sample->job);
}

void usage_service_note(struct usage_service *service, const Clusterd__Wire__TaskReport *report)
{
	if (service == NULL || report->state < TASK_ENDED || !report->out_of_memory)
		return;
	for (size_t i = 0; i < KILLS_REMEMBERED; i++) {
		if (service->killed[i] == report->id)
			return;
	}
	service->killed[service->kill_count++ % KILLS_REMEMBERED] = report->id;
	struct errand *kill = errand_create(service, store_run, errand_destroy);
	kill->tasks = task_usage_list(service->allocations, &kill->arena, &kill->task_count);
	for (const struct task_usage *task = kill->tasks; task < kill->tasks + kill->task_count; task++) {
		if (task->id != report->id)
			continue;
		const struct usage_point point = {.time = kill->wall, .kills = 1, .version = task->version};
		*usage_table_at(&kill->table, task->job, kill->wall) = point;
		*usage_table_at(&kill->table, USAGE_MACHINE, kill->wall) = point;
	}
	jobs_give(service->jobs, &kill->job);
}

/* ---- This node's part of a response ---- */

static void reading_run(struct job *job)
{
	struct errand *reading = (struct errand *)job;
	struct usage_service *service = reading->service;
	const struct usage_series *table = service->last != NULL ? service->last->table : NULL;
	if (reading->span > 0) {
		reading->report.step = usage_store_read(&service->store, reading->report.job,
		                                        reading->until - reading->span, reading->until, reading->wall,
		                                        &reading->table);
		table = reading->table;
	}
	usage_report_write(&reading->report, table, &reading->json);
}

static void reading_done(struct job *job)
{
	struct errand *reading = (struct errand *)job;
	reading->service->readings--;
	if (reading->service->gatherer != NULL)
		gatherer_respond(reading->service->gatherer, reading->connection, reading->stream,
		                 buffer_slice(&reading->json));
	errand_destroy(job);
}

static int read_locally(struct usage_service *service, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__ReadUsage *request, const char *namespace)
{
	if (service->readings >= READINGS_MAX)
		return ERR_BUSY;
	struct errand *reading = errand_create(service, reading_run, reading_done);
	reading->connection = connection;
	reading->stream = stream;
	reading->span = (msec)request->span_ms;
	reading->until = request->until_ms != 0 ? (msec)request->until_ms : reading->wall;
	reading->report.namespace = arena_string(&reading->arena, slice_of(namespace));
	if (request->job[0] != '\0')
		reading->report.job = arena_string(&reading->arena, slice_of(request->job));
	if (reading->span > 0 && (request->job[0] != '\0' || request->node_name[0] != '\0'))
		reading->report.detailed = reading->report.job != NULL ? reading->report.job : USAGE_MACHINE;
	service->readings++;
	jobs_give(service->jobs, &reading->job);
	return 0;
}

/* ---- Gathering the parts ---- */

struct collection {
	struct gathering gathering;
	Clusterd__Wire__ReadUsage request;
	const char *namespace;
};

static void prepare_request(struct gathering *gathering, uint64_t node, Clusterd__Wire__Request *request)
{
	request->body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_USAGE;
	request->read_usage = arena_alloc(&gathering->arena, sizeof *request->read_usage);
	*request->read_usage = ((struct collection *)gathering)->request;
	request->read_usage->node = node;
	request->namespace_name = (char *)(uintptr_t)((struct collection *)gathering)->namespace;
}

static void write_parts(struct gathering *gathering, struct json_writer *json)
{
	usage_report_merge(gathering->parts, gathering->node_count, ((struct collection *)gathering)->namespace, json);
}

int usage_service_request(struct usage_service *service, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__ReadUsage *request, const char *namespace)
{
	static const struct gather_handler handler = {.prepare = prepare_request, .write = write_parts};
	if (request->span_ms > USAGE_SPAN_MAX_MS || request->until_ms > (request->span_ms > 0 ? INT64_MAX / 2 : 0)) {
		gatherer_refuse(service->gatherer, connection, stream, ERR_INVALID,
		                "the period needs a length of at most 7 days, and its end must be a valid time");
		return 0;
	}
	if (request->local)
		return read_locally(service, connection, stream, request, namespace);
	struct collection *collection = gatherer_start(service->gatherer, &handler, sizeof *collection, connection,
	                                               stream);
	if (collection == NULL)
		return ERR_BUSY;
	clusterd__wire__read_usage__init(&collection->request);
	collection->namespace = arena_string(&collection->gathering.arena, slice_of(namespace));
	collection->request.local = true;
	collection->request.span_ms = request->span_ms;
	collection->request.until_ms = request->until_ms;
	/* The request for each part is in the same namespace, so this node adds the prefix to it again. */
	struct slice prefix = namespace_prefix(namespace, (char[NAME_PREFIX_SIZE]){0});
	collection->request.job = arena_string(&collection->gathering.arena,
	                                       name_without_prefix(prefix, slice_of(request->job)));
	collection->request.node_name = arena_string(&collection->gathering.arena, slice_of(request->node_name));
	collection->gathering.only = request->node_name[0] != '\0' ? collection->request.node_name : NULL;
	return 0;
}

/* ---- The service ---- */

const struct buffer *usage_service_present(const struct usage_service *service)
{
	return &service->present;
}

int usage_service_create(struct loop *loop, const struct config *config, const struct allocations *allocations,
                         struct gatherer *gatherer, struct usage_service **service_out, struct error *error)
{
	struct usage_service *service = *service_out = mem_zero(sizeof *service);
	service->loop = loop;
	service->config = config;
	service->allocations = allocations;
	service->gatherer = gatherer;
	service->disks = errand_create(service, NULL, NULL);
	if (jobs_create("usage", &service->jobs) != 0 || jobs_create("disk-usage", &service->disk_jobs) != 0)
		return error_set(error, ERR_IO, "cannot start the threads that sample usage");
	service->directory = mem_format("%s/usage", config->data_dir);
	service->store = (struct usage_store){.directory = service->directory, .file_size_max = USAGE_FILE_SIZE_MAX};
	service->watch = jobs_watch(loop, service->jobs);
	service->timer = loop_timer_create(loop, on_timer, service);
	loop_timer_set(service->timer, loop_now(loop));
	return 0;
}

void usage_service_destroy(struct usage_service *service)
{
	if (service == NULL)
		return;
	service->gatherer = NULL;
	loop_watch_destroy(service->watch);
	jobs_destroy(service->jobs);
	loop_timer_destroy(service->timer);
	if (service->disk_jobs != NULL)
		jobs_abandon(service->disk_jobs, errand_destroy);
	errand_destroy(&service->disks->job);
	errand_destroy((struct job *)service->last);
	buffer_finish(&service->present);
	mem_free(service->directory);
	mem_free(service);
}
