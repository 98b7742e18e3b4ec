/* Memory limits, assigned ports and the deadline of fenced tasks, with real processes. The tasks that use memory are this program. */
#include "allocations_fixture.h"

#include "executor/tasks/task_usage.h"
#include "net/address.h"

#include <sys/mman.h>
#include <sys/wait.h>

#define MIB ((size_t)1 << 20)
#define FENCED "fenced: its node lost contact with the leader"

static char self[4096];

static void *map(size_t size)
{
	void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (memory == MAP_FAILED)
		_exit(3);
	return memory;
}

/* Four processes use 48 MiB each ("own") or the same 48 MiB ("shared"). All of them reserve much more than they use. */
static _Noreturn void use_memory(bool shared)
{
	char *memory = map(1024 * MIB);
	if (shared)
		memset(memory, 1, 48 * MIB);
	fork();
	fork();
	if (!shared)
		memset(memory, 1, 48 * MIB);
	dprintf(STDOUT_FILENO, "ready\n");
	for (;;)
		pause();
}

static void start_memory_user(uint64_t id, const char *mode, uint64_t limit)
{
	const struct slice argv[] = {slice_of(self), slice_of(mode)};
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 2);
	order.memory = limit;
	allocations_start(fixture.allocations, &order, 0);
}

static void memory_limit_counts_what_all_processes_use_together(void **state)
{
	(void)state;
	start_memory_user(1, "shared", 128 * MIB);
	wait_until(has_printed, 1);
	start_memory_user(2, "own", 128 * MIB);
	wait_until(has_ended, 2);
	assert_non_null(strstr(fixture.told[2].text, "out of memory"));
	assert_int_equal(fixture.told[2].code, -1);
	run_for(200); /* both were measured in the same pass */
	assert_true(fixture.told[2].usage.peak_memory >= 128 * MIB);
	assert_true(runs(1));
}

static void memory_limit_survives_a_restart_of_the_daemon(void **state)
{
	(void)state;
	const struct slice argv[] = {SLICE("sh"), SLICE("-c"),
	                             SLICE("trap 'exec \"$0\" own' USR1; echo; sleep 1000 & wait"), slice_of(self)};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 4);
	char path[200];
	int pid;
	order.memory = 128 * MIB;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_printed, 1);
	restart();
	wait_until(runs, 1);
	assert_int_equal(allocations_find_process(fixture.allocations, 1, path, sizeof path, &pid, NULL), 0);
	kill(pid, SIGUSR1);
	wait_until(has_ended, 1);
	assert_non_null(strstr(fixture.told[1].text, "out of memory"));
}

static void start_with_port(uint64_t id, uint16_t number, bool assigned)
{
	const struct slice argv[] = {SLICE("true")};
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 1);
	set_port(&order, number);
	order.assigned_ports = assigned;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_ended, id);
}

static void assigned_port_that_another_program_holds_is_given_back(void **state)
{
	(void)state;
	for (uint64_t id = 10; id <= 20; id += 10) {
		struct address address;
		assert_true(address_parse("127.0.0.77:1", &address));
		address_set_port(&address, 0);
		int holder = socket(AF_INET, (id == 10 ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
		assert_int_equal(bind(holder, &address.any, address.size), 0);
		assert_int_equal(getsockname(holder, &address.any, &address.size), 0);
		start_with_port(id, address_port(&address), true);
		assert_true(fixture.told[id].lost);
		assert_int_equal(fixture.told[id].started_ms, 0);
		assert_non_null(strstr(fixture.told[id].text, "another program uses port"));
		start_with_port(id + 1, address_port(&address), false); /* the job asked for this number */
		assert_int_equal(fixture.told[id + 1].code, 0);
		close(holder);
	}
}

static void start_fenced(uint64_t id, msec deadline)
{
	const struct slice argv[] = {SLICE("sh"), SLICE("-c"),
	                             SLICE("trap '' TERM; setsid sleep 1000 & echo up; sleep 1000")};
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 3);
	allocations_start(fixture.allocations, &order, deadline);
}

static void assert_fenced(uint64_t id)
{
	wait_until(has_ended, id);
	assert_true(fixture.told[id].lost);
	assert_string_equal(fixture.told[id].text, FENCED);
}

static void fenced_task_is_killed_at_its_deadline_without_a_daemon(void **state)
{
	(void)state;
	start_fenced(1, loop_now(fixture.loop) + 2000);
	wait_until(has_printed, 1);
	close_allocations();
	for (int i = 0; processes_left() > 0; i++) {
		assert_true(i < DEADLINE_MS / 5);
		usleep(5000);
	}
	open_allocations();
	allocations_extend(fixture.allocations, 1, loop_now(fixture.loop) + DEADLINE_MS);
	assert_fenced(1);
}

static void deadline_is_extended_before_the_start_and_after_a_restart(void **state)
{
	(void)state;
	msec start = loop_now(fixture.loop);
	start_fenced(1, start + 200);
	allocations_extend(fixture.allocations, 1, start + 2000);
	start_shell(2, "exec sleep 1000");
	wait_until(runs, 1);
	wait_until(runs, 2);
	restart();
	allocations_extend(fixture.allocations, 1, start + 3000);
	allocations_extend(fixture.allocations, 1, start + 1);   /* never earlier */
	allocations_extend(fixture.allocations, 2, start + 100); /* not fenced */
	wait_until(runs, 1);
	allocations_stop(fixture.allocations, 1); /* the grace period does not delay the deadline */
	assert_fenced(1);
	assert_true(loop_now(fixture.loop) >= start + 3000);
	assert_true(runs(2));
}

static void task_whose_deadline_has_passed_is_not_started(void **state)
{
	(void)state;
	start_fenced(1, loop_now(fixture.loop) - 1);
	allocations_extend(fixture.allocations, 1, loop_now(fixture.loop) + DEADLINE_MS);
	assert_fenced(1);
	assert_int_equal(fixture.told[1].started_ms, 0);
}

static void start_with_ids(uint64_t id, const char *ids)
{
	const struct slice argv[] = {SLICE("sh"), SLICE("-c"), SLICE("exec sleep 1000")};
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 3);
	order.resources = to_bytes(slice_of(ids));
	allocations_start(fixture.allocations, &order, 0);
}

static void id_is_reused_only_after_its_last_user_has_exited(void **state)
{
	(void)state;
	start_with_ids(1, "gpu=0,1");
	wait_until(runs, 1);
	restart();
	wait_until(runs, 1);
	start_with_ids(2, "gpu=1");
	start_with_ids(3, "gpu=2 license=1");
	wait_until(runs, 3);
	assert_int_equal(fixture.told[2].state, TASK_STARTING);
	allocations_stop(fixture.allocations, 1);
	wait_until(runs, 2);
	assert_true(has_ended(1));
}

static bool is_sampled(uint64_t id)
{
	struct arena arena = {0};
	size_t count;
	struct task_usage *all = task_usage_list(fixture.allocations, &arena, &count);
	task_usage_sample(all, count);
	task_usage_keep(fixture.allocations, all, count, loop_now(fixture.loop));
	bool complete = count == 1 && all->id == id && resident_total(&all->memory) >= 4 * 48 * MIB;
	arena_finish(&arena);
	return complete;
}

static void peak_memory_is_that_of_all_processes_once_they_were_sampled(void **state)
{
	(void)state;
	start_memory_user(1, "own", 0);
	wait_until(is_sampled, 1);
	allocations_stop(fixture.allocations, 1);
	wait_until(has_ended, 1);
	assert_in_range(fixture.told[1].usage.peak_memory, 4 * 48 * MIB, 8 * 48 * MIB);
}

static void cpu_is_the_average_since_the_sample_before_the_last(void **state)
{
	(void)state;
	struct buffer tasks = BUFFER_EMPTY;
	start_with_ids(1, "");
	wait_until(runs, 1);
	for (uint64_t i = 1; i <= 3; i++)
		task_usage_keep(fixture.allocations, &(struct task_usage){.id = 1, .supervisor = 2, .cpu_ms = i}, 1,
		                loop_now(fixture.loop) - 35000 + (msec)i * 10000);
	task_usage_prepare(fixture.allocations, order_of(1, NULL, 0).job, &tasks);
	const struct task_usage *task = (const void *)tasks.data;
	assert_int_equal(tasks.size, sizeof *task);
	assert_int_equal(task->cpu_ms_then, 2);
	assert_in_range(task->span, 15000, 24999);
	buffer_finish(&tasks);
}

static void exit_record_of_release_0_7_has_no_usage(void **state)
{
	struct runner_exit how = {.usage = {1, 1}};
	char path[100];
	(void)state;
	snprintf(path, sizeof path, "%s/exit", fixture.top);
	FILE *file = fopen(path, "w");
	fputs("clusterd-exit-1 3 0 0 0 1 2 0\n12 34\n.\n", file);
	fclose(file);
	assert_int_equal(supervised_read_exit(fixture.top, &how), 0);
	assert_int_equal(how.code, 3);
	assert_int_equal(how.usage.peak_memory, 0);
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	if (argc == 2)
		use_memory(strcmp(argv[1], "shared") == 0);
	if (readlink("/proc/self/exe", self, sizeof self - 1) < 0)
		return 1;
	const struct CMUnitTest tests[] = {
		FACT(memory_limit_counts_what_all_processes_use_together),
		FACT(memory_limit_survives_a_restart_of_the_daemon),
		FACT(assigned_port_that_another_program_holds_is_given_back),
		FACT(peak_memory_is_that_of_all_processes_once_they_were_sampled),
		FACT(cpu_is_the_average_since_the_sample_before_the_last),
		FACT(exit_record_of_release_0_7_has_no_usage),
		FACT(id_is_reused_only_after_its_last_user_has_exited),
		FACT(fenced_task_is_killed_at_its_deadline_without_a_daemon),
		FACT(deadline_is_extended_before_the_start_and_after_a_restart),
		FACT(task_whose_deadline_has_passed_is_not_started),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
