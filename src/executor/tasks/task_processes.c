/* Lists and signals the processes of a task from outside, so its image needs no program for that. */
#include "executor/tasks/task_usage.h"

#include "base/json_writer.h"
#include "executor/tasks/allocations_internal.h"
#include "sandbox/isolation.h"
#include "process/processes.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int task_process(struct allocations *allocations, uint64_t id)
{
	const struct task *task = task_find(allocations, id);
	if (task == NULL || task->supervised == NULL || task->pid <= 0)
		return 0;
	return task->record.sandbox || task->record.has_own_tmp ? isolation_sandbox_command(task->pid) : task->pid;
}

int task_signal(struct allocations *allocations, uint64_t id, int number, msec grace, struct error *error)
{
	int command = task_process(allocations, id);
	if (command > 0 && number == 0)
		supervised_set_grace(task_find(allocations, id)->supervised, grace);
	else if (command > 0 && kill(command, number) != 0 && errno != ESRCH)
		return error_set(error, ERR_INVALID, "cannot send signal %d to the task: %s", number, strerror(errno));
	return 0;
}

/* The start of a file of the process, as one line of ASCII. */
static const char *read_line(pid_t pid, const char *name, char text[BUFSIZ])
{
	snprintf(text, BUFSIZ, "/proc/%d/%s", (int)pid, name);
	FILE *file = fopen(text, "re");
	size_t size = file != NULL ? fread(text, 1, BUFSIZ - 1, file) : 0;
	while (size > 0 && text[size - 1] == '\0')
		size--;
	for (text[size] = '\0'; size-- > 0;)
		text[size] = (char)((unsigned char)text[size] > '~' ? '?' : text[size] < ' ' ? ' ' : text[size]);
	if (file != NULL)
		fclose(file);
	return text;
}

void task_list_processes(int command, struct buffer *out)
{
	struct processes list = {0};
	struct json_writer json = {.out = out};
	char text[BUFSIZ];
	processes_list(&list);
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < list.count; i++) {
		const struct process *above = &list.all[i];
		for (size_t steps = 0; above != NULL && above->pid != command; steps++)
			above = steps < list.count ? processes_find(&list, above->parent) : NULL;
		const char *user = above != NULL ? strstr(read_line(list.all[i].pid, "status", text), " Uid:") : NULL;
		if (user == NULL)
			continue;
		json_begin_object(&json, NULL);
		json_write_uint(&json, "uid", strtoull(user + strlen(" Uid:"), NULL, 10));
		json_write_uint(&json, "pid", (uint64_t)list.all[i].pid);
		json_write_uint(&json, "ppid", (uint64_t)list.all[i].parent);
		json_write_uint(&json, "time", list.all[i].ticks / (uint64_t)sysconf(_SC_CLK_TCK));
		json_write_string(&json, "command", read_line(list.all[i].pid, "cmdline", text));
		json_end_object(&json);
	}
	json_end_array(&json);
	processes_finish(&list);
}
