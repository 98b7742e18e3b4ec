/* The user that an isolated command runs as: looking it up, handing over the working directory, and switching. */
#include "sandbox/internal.h"

#include "net/self_contained.h"
#include "os/clock.h"
#include "process/terminal.h"
#include "records/capabilities.h"
#include "records/root_daemon.h"

#include <errno.h>
#include <fts.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define KNOWN_MS 1000
#define KNOWN_GROUPS_MAX 64

/* Each new process would load the modules of the user database again, which costs more than all namespaces together. So
 * the processes that one runner starts share their last result for a moment. */
static struct known_account {
	msec until; /* This is 0 while the rest is being written. */
	char name[64];
	struct account account;
	gid_t groups[KNOWN_GROUPS_MAX];
} *known;

void account_share_lookups(void)
{
	void *page = known != NULL
	                     ? known
	                     : mmap(NULL, sizeof *known, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	known = page != MAP_FAILED ? page : NULL;
}

void account_stop_sharing(void)
{
	if (known != NULL)
		munmap(known, sizeof *known);
	known = NULL;
}

static bool recall(struct isolated *isolated)
{
	if (known == NULL || monotonic_ms() >= known->until || !slice_is(isolated->request.user, known->name))
		return false;
	isolated->account = known->account;
	isolated->account.name = isolated->request.user.data;
	isolated->account.groups = memcpy(arena_alloc(&isolated->arena, sizeof known->groups), known->groups,
	                                  sizeof known->groups);
	return true;
}

static void remember(const struct account *account)
{
	if (known == NULL || strlen(account->name) >= sizeof known->name || account->group_count > KNOWN_GROUPS_MAX)
		return;
	known->until = 0;
	snprintf(known->name, sizeof known->name, "%s", account->name);
	known->account = *account;
	memcpy(known->groups, account->groups, account->group_count * sizeof *known->groups);
	known->until = monotonic_ms() + KNOWN_MS;
}

static void find_groups(struct isolated *isolated)
{
	struct account *account = &isolated->account;
	int count = 32;
	do
		account->groups = arena_alloc(&isolated->arena, (size_t)count * sizeof *account->groups);
	while (getgrouplist(account->name, account->gid, account->groups, &count) < 0);
	account->group_count = (size_t)count;
}

void account_choose(const struct isolation_request *request, struct account *account, struct plan_failure *failure)
{
	*account = (struct account){.uid = geteuid(), .gid = getegid()};
	if (request->user.size != 0) {
		const char *name = request->user.data;
		struct passwd entry, *found = NULL;
		char texts[16384];
		if (getpwnam_r(name, &entry, texts, sizeof texts, &found) != 0 || found == NULL) {
			plan_fail(failure, 0, "there is no user \"%s\" on this node%s", name,
			          self_contained_note(SELF_CONTAINED_USERS));
			return;
		}
		*account = (struct account){
			.name = name, .switches = entry.pw_uid != geteuid(), .uid = entry.pw_uid, .gid = entry.pw_gid};
	}
	if (account->switches && geteuid() != 0)
		plan_fail(failure, 0,
		          "cannot switch to user \"%s\", because the daemon does not run as root" ROOT_DAEMON_HINT,
		          account->name);
	if (request->sandbox && account->uid == 0)
		plan_fail(failure, 0, "a sandbox cannot run as root; set `user` to another user");
}

void account_find(struct isolated *isolated)
{
	struct plan_failure failure = {0};
	if (recall(isolated))
		return;
	account_choose(&isolated->request, &isolated->account, &failure);
	if (failure.text[0] != '\0')
		isolated_fail(isolated, 0, "%s", failure.text);
	if (isolated->account.switches)
		find_groups(isolated);
	if (isolated->account.switches && isolated->account.uid != 0)
		remember(&isolated->account);
}

void account_give_directory(const struct isolated *isolated)
{
	const struct account *account = &isolated->account;
	char here[] = ".";
	char *const paths[] = {here, NULL};
	FTSENT *entry;
	if (!account->switches)
		return;
	FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	if (walk == NULL)
		isolated_fail(isolated, errno, "cannot read the working directory");
	while ((entry = fts_read(walk)) != NULL) {
		bool shared = entry->fts_level == 1 && slice_is(isolated->request.program, entry->fts_name);
		if (entry->fts_level == 1 &&
		    strncmp(entry->fts_name, ISOLATION_CALL_PREFIX, strlen(ISOLATION_CALL_PREFIX)) == 0)
			fts_set(walk, entry, FTS_SKIP);
		/* A directory gets its new owner after its content. */
		else if (entry->fts_info != FTS_D && !shared &&
		         lchown(entry->fts_accpath, account->uid, account->gid) != 0)
			isolated_fail(isolated, errno, "cannot change the owner of %s", entry->fts_path);
	}
	fts_close(walk);
}

void account_give_pipes(const struct isolated *isolated)
{
	const struct account *account = &isolated->account;
	struct stat status;
	for (int i = 0; account->switches && i <= STDERR_FILENO; i++) {
		if (fstat(i, &status) != 0 || !S_ISFIFO(status.st_mode))
			continue;
		/* Root in an image may switch to any user. A pipe has no name, so only those who hold it can open it. */
		if (fchown(i, account->uid, account->gid) != 0 || (account->capabilities != 0 && fchmod(i, 0666) != 0))
			isolated_fail(isolated, errno, "cannot switch to user \"%s\"", account->name);
	}
}

void account_borrow(const struct isolated *isolated)
{
	const struct account *account = &isolated->account;
	if (account->switches && (setgroups(account->group_count, account->groups) != 0 || setegid(account->gid) != 0 ||
	                          seteuid(account->uid) != 0))
		isolated_fail(isolated, errno, "cannot switch to user \"%s\"", account->name);
}

void account_return(const struct isolated *isolated)
{
	if (isolated->account.switches && (seteuid(0) != 0 || setegid(getgid()) != 0))
		isolated_fail(isolated, errno, "cannot switch back to root");
}

struct words account_start_capabilities(struct isolated *isolated)
{
	struct words words = {.arena = &isolated->arena};
	uint32_t to_switch = isolated->account.switches ? 1U << CAP_SETUID | 1U << CAP_SETGID | 1U << CAP_SETPCAP : 0;
	for (unsigned i = 0; i < CAPABILITIES; i++) {
		if (((isolated->account.capabilities | to_switch) >> i & 1) != 0)
			words_add(&words, capability_name(i), NULL);
	}
	return words;
}

void account_enter(struct isolated *isolated)
{
	const struct account *account = &isolated->account;
	const bool is_confined = isolated->request.hiding == HIDING_ALL;
	/* The mounts belong to the outer user namespace, so not even root in the new one can remove them. */
	if (is_confined && geteuid() == 0 && (unshare(CLONE_NEWUSER) != 0 || !isolated_await_ids(isolated)))
		isolated_fail(isolated, errno, "cannot create a user namespace");
	if ((is_confined ? account_confine(account) : account_become(account)) != 0)
		isolated_fail(isolated, errno, "cannot switch to user \"%s\"",
		              account->name != NULL ? account->name : "of the node");
}

void account_execute(struct isolated *isolated)
{
	struct start_report report = {0};
	hiding_enter(isolated);
	account_enter(isolated);
	if (isolated->request.is_trial)
		_exit(0);
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* the switch has cleared it */
	if (getppid() != isolated->parent)
		_exit(1);
	if (isolated->launch->terminal && (report.failure = terminal_attach()) != 0)
		isolated_fail(isolated, report.failure, "cannot open a terminal");
	hiding_warn_of_arguments(isolated);
	report.failure = launch_execute(isolated->plan.argv, isolated->plan.env);
	launch_describe(report.text, sizeof report.text, isolated->plan.argv[0], NULL, report.failure);
	hiding_explain(isolated, &report);
	isolated_exit(isolated, &report);
}
