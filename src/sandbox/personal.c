/* Starts a task of a personal job, or a command beside one, as the job's owner.
 *
 * The owner controls the job's directory and output files, which may be symbolic links or lie on a file system that denies
 * root. So this process permanently gives up its privileges before it uses any path that the owner has chosen. Until then it
 * touches only files that the daemon has made.
 *
 * Other people can read why a task has failed, so no report from here quotes a path or a word of the command. */
#include "sandbox/internal.h"

#include "process/script_copy.h"
#include "process/terminal.h"
#include "process/unix_user.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Reports the cause with the node's name, and exits. `failure` is an errno value, or 0. */
static _Noreturn __attribute__((format(printf, 3, 4))) void fail(const struct isolated *isolated, int failure,
                                                                 const char *format, ...)
{
	struct start_report report = {.failure = failure != 0 ? failure : EPERM};
	struct buffer text = BUFFER_EMPTY;
	va_list args;
	va_start(args, format);
	buffer_formatv(&text, format, args);
	va_end(args);
	if (failure == PERSONAL_NODE_FAULT || failure == PERSONAL_OTHER_UID)
		failure = 0;
	snprintf(report.text, sizeof report.text, "could not start on node %s: %s%s%s",
	         isolated->request.person.node.data, buffer_string(&text), failure != 0 ? ": " : "",
	         failure != 0 ? strerror(failure) : "");
	isolated_exit(isolated, &report);
}

/* Returns the owner's home directory. */
static const char *find_owner(struct isolated *isolated)
{
	const char *name = isolated->request.user.data;
	struct unix_user user;
	if (!unix_user_find(name, &isolated->arena, &user))
		fail(isolated, PERSONAL_NODE_FAULT, "there is no user \"%s\" on that node", name);
	if (isolated->request.person.uid != 0 && user.uid != isolated->request.person.uid)
		fail(isolated, PERSONAL_OTHER_UID, OTHER_UID_FORMAT, name, user.uid, isolated->request.person.uid);
	if (isolated->request.person.is_confined && (user.uid == 0 || user.uid == geteuid()))
		fail(isolated, 0, "a personal token cannot act as \"%s\", who is %s", name,
		     user.uid == 0 ? "root there" : "the user of that node");
	if (user.uid != geteuid() && geteuid() != 0)
		fail(isolated, 0, "that node cannot switch to user \"%s\", because it does not run as root", name);
	isolated->account = (struct account){.name = name,
	                                     .switches = user.uid != geteuid(),
	                                     .uid = user.uid,
	                                     .gid = user.gid,
	                                     .groups = user.groups,
	                                     .group_count = user.group_count};
	return user.home;
}

static void give_script(struct isolated *isolated)
{
	if (isolated->account.switches && script_copy_share(isolated->launch->argv[0], isolated->account.uid) != 0)
		fail(isolated, PERSONAL_NODE_FAULT, "cannot let the owner read the copy of the script: %s",
		     strerror(errno));
}

/* Call this when one of the job's paths has failed. If the node lacks the home too, it has probably not mounted either. */
static void check_home(const struct isolated *isolated, const char *home)
{
	int failure = errno;
	if (access(home, X_OK) != 0)
		fail(isolated, PERSONAL_NODE_FAULT, "user \"%s\" cannot enter the home directory there: %s",
		     isolated->account.name, strerror(errno));
	errno = failure;
}

static void become_owner(struct isolated *isolated)
{
	const struct account *account = &isolated->account;
	if (account->switches && isolated->request.beside == 0 &&
	    mknod("../" PERSONAL_SWITCHED, S_IFREG | 0600, 0) != 0)
		fail(isolated, errno, "cannot write to the data directory");
	account_give_pipes(isolated);
	if (chdir("/") != 0 || account_become(account) != 0 || (account->switches && capabilities_set(0, 0) != 0))
		fail(isolated, errno, "cannot switch to user \"%s\"", account->name);
	prctl(PR_SET_DUMPABLE, 0);        /* Until exec, this process has a copy of its parent's memory. */
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* The switch has cleared this signal. */
	if (getppid() != isolated->parent)
		_exit(1);
}

/* With O_APPEND, both streams and several tasks can share one file. With O_NONBLOCK, a FIFO without a reader is an error
 * instead of holding up the node's other starts. */
static void redirect(const struct isolated *isolated, const char *home, struct slice path, int stream)
{
	int flags = O_WRONLY | O_CREAT | O_APPEND | O_NOCTTY | O_NONBLOCK | O_CLOEXEC;
	int file = open(path.data, flags | (isolated->request.person.appends ? 0 : O_TRUNC), 0666);
	if (file < 0)
		check_home(isolated, home);
	if (file < 0 || fcntl(file, F_SETFL, O_APPEND) != 0 || dup2(file, stream) < 0)
		fail(isolated, errno, "user \"%s\" cannot open the file for standard %s, which `job logs` names",
		     isolated->account.name, stream == STDOUT_FILENO ? "output" : "error");
}

void personal_execute(struct isolated *isolated)
{
	const struct isolation_person *person = &isolated->request.person;
	char *const *argv = isolated->launch->argv;
	char cause[400];
	int failure;
	const char *home = find_owner(isolated);
	if (person->has_script)
		give_script(isolated);
	become_owner(isolated);
	umask(person->umask);
	if (person->output.size != 0)
		dprintf(STDOUT_FILENO, "clusterd: this is a personal job; `job logs` names its output files\n");
	if (chdir(isolated->request.directory.data) != 0) {
		check_home(isolated, home);
		fail(isolated, errno, "user \"%s\" cannot enter the directory in which the job was submitted",
		     isolated->account.name);
	}
	if (person->output.size != 0) {
		redirect(isolated, home, person->output, STDOUT_FILENO);
		redirect(isolated, home, person->errors, STDERR_FILENO);
	}
	if (isolated->launch->terminal && (failure = terminal_attach()) != 0)
		fail(isolated, failure, "cannot open a terminal");
	if (person->runner.size != 0)
		argv = script_copy_prefixed(person->runner.data, SCRIPT_COPY_ARGUMENT, argv, &isolated->arena);
	else if (person->has_script && (argv = script_copy_command(argv, &isolated->arena)) == NULL)
		fail(isolated, errno, "cannot read the #! line of the script");
	failure = launch_execute(argv, isolated->launch->env);
	launch_describe(cause, sizeof cause, argv[0], NULL, failure);
	dprintf(STDERR_FILENO, "clusterd: the job %s\n", cause);
	fail(isolated, failure, "cannot execute %s, which the file for standard error names",
	     person->has_script ? "the script's interpreter" : "the program");
}
