/* See filter.h. Most of the refused calls also need a capability that the command lacks. The others expose parts of
 * the kernel that services do not need and that have often been exploited. */
#include "sandbox/init/filter.h"

#include "records/optional_calls.h"

#include <errno.h>
#include <linux/capability.h>
#include <sched.h>
#include <seccomp.h>
#include <sys/ioctl.h>
#include <sys/personality.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NAMESPACES \
	(CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET)
#define HARMLESS_PERSONALITY ((uint32_t)(PER_LINUX32 | UNAME26))

/* clang-format off */
#define NEVER 0U
#define ADMIN (1U << CAP_SYS_ADMIN)
#define WITH(capability) (1U << CAP_##capability)

static const struct refusal {
	int call;
	uint32_t unless; /* the command has this capability */
} refused[] = {
	{SYS_mount, ADMIN}, {SYS_umount2, ADMIN}, {SYS_open_tree, ADMIN}, {SYS_move_mount, ADMIN}, {SYS_fsopen, ADMIN},
	{SYS_fsconfig, ADMIN}, {SYS_fsmount, ADMIN}, {SYS_fspick, ADMIN}, {SYS_mount_setattr, ADMIN}, {SYS_setns, ADMIN},
	{SYS_quotactl, ADMIN}, {SYS_syslog, ADMIN}, {SYS_sethostname, ADMIN}, {SYS_setdomainname, ADMIN},
	{SYS_fanotify_init, ADMIN}, {SYS_bpf, ADMIN}, {SYS_perf_event_open, ADMIN},
	{SYS_open_by_handle_at, WITH(DAC_READ_SEARCH)}, {SYS_init_module, WITH(SYS_MODULE)},
	{SYS_finit_module, WITH(SYS_MODULE)}, {SYS_delete_module, WITH(SYS_MODULE)}, {SYS_reboot, WITH(SYS_BOOT)},
	{SYS_acct, WITH(SYS_PACCT)}, {SYS_settimeofday, WITH(SYS_TIME)}, {SYS_clock_settime, WITH(SYS_TIME)},
	{SYS_vhangup, WITH(SYS_TTY_CONFIG)}, {SYS_kcmp, WITH(SYS_PTRACE)}, {SYS_pidfd_getfd, WITH(SYS_PTRACE)},
	{SYS_migrate_pages, WITH(SYS_NICE)}, {SYS_move_pages, WITH(SYS_NICE)},
	{SYS_pivot_root, NEVER}, {SYS_swapon, NEVER}, {SYS_swapoff, NEVER}, {SYS_kexec_load, NEVER}, {SYS_add_key, NEVER},
	{SYS_request_key, NEVER}, {SYS_keyctl, NEVER}, {SYS_userfaultfd, NEVER}, {SYS_io_uring_setup, NEVER},
	{SYS_io_uring_enter, NEVER}, {SYS_io_uring_register, NEVER},
#ifdef __x86_64__
	{SYS_iopl, WITH(SYS_RAWIO)}, {SYS_ioperm, WITH(SYS_RAWIO)}, {SYS_kexec_file_load, NEVER}, {SYS_uselib, NEVER},
#endif
};

/* The newest calls are given by number, which is the same on all architectures, because old headers lack them. */
static const struct {
	struct refusal refusal;
	enum optional_call option;
} optional[] = {
	{{SYS_mbind, WITH(SYS_NICE)}, OPTIONAL_MBIND},
	{{SYS_get_mempolicy, WITH(SYS_NICE)}, OPTIONAL_GET_MEMPOLICY},
	{{SYS_set_mempolicy, WITH(SYS_NICE)}, OPTIONAL_SET_MEMPOLICY},
	{{SYS_lookup_dcookie, ADMIN}, OPTIONAL_LOOKUP_DCOOKIE},
	{{440, WITH(SYS_PTRACE)}, OPTIONAL_PROCESS_MADVISE},
	{{443, ADMIN}, OPTIONAL_QUOTACTL_FD},
	{{450, WITH(SYS_NICE)}, OPTIONAL_SET_MEMPOLICY_HOME_NODE},
	{{459, ADMIN}, OPTIONAL_LSM_GET_SELF_ATTR},
	{{460, ADMIN}, OPTIONAL_LSM_SET_SELF_ATTR},
	{{461, ADMIN}, OPTIONAL_LSM_LIST_MODULES},
	{{467, ADMIN}, OPTIONAL_OPEN_TREE_ATTR},
#ifdef __x86_64__
	{{SYS_ustat, NEVER}, OPTIONAL_USTAT}, {{SYS_sysfs, NEVER}, OPTIONAL_SYSFS},
#endif
};

/* With the arguments that are ids. For setgroups, a count other than 0 stands for another group. */
static const struct change {
	int call;
	int first;
	int count;
} changes[] = {
	{SYS_setuid, 0, 1}, {SYS_setgid, 0, 1}, {SYS_setreuid, 0, 2}, {SYS_setregid, 0, 2}, {SYS_setresuid, 0, 3},
	{SYS_setresgid, 0, 3}, {SYS_setgroups, 0, 1}, {SYS_fchown, 1, 2}, {SYS_fchownat, 2, 2},
#ifdef SYS_chown
	{SYS_chown, 1, 2}, {SYS_lchown, 1, 2},
#endif
};
/* clang-format on */

struct filter {
	scmp_filter_ctx rules;
	int code; /* the first failure, as a negative errno */
};

static void note(struct filter *filter, int code)
{
	filter->code = filter->code != 0 ? filter->code : code;
}

/* `foreign` is the action for a call of another instruction set, in which calls have other numbers. */
static struct filter filter_create(uint32_t foreign)
{
	struct filter filter = {seccomp_init(SCMP_ACT_ALLOW), 0};
	note(&filter, seccomp_attr_set(filter.rules, SCMP_FLTATR_ACT_BADARCH, foreign));
	note(&filter, seccomp_attr_set(filter.rules, SCMP_FLTATR_CTL_SSB, 1));
	note(&filter, seccomp_attr_set(filter.rules, SCMP_FLTATR_API_SYSRAWRC, 1));
	return filter;
}

/* Frees the filter. Returns 0, or -1 with errno set. `ret_watch` may be NULL. */
static int filter_load(struct filter *filter, int *ret_watch)
{
	int code = filter->code != 0 ? filter->code : seccomp_load(filter->rules);
	if (code == 0 && ret_watch != NULL)
		*ret_watch = seccomp_notify_fd(filter->rules);
	seccomp_release(filter->rules);
	errno = -code;
	return code == 0 ? 0 : -1;
}

static void add_rule(struct filter *filter, int call, uint32_t action)
{
	note(filter, seccomp_rule_add(filter->rules, action, call, 0));
}

/* Refuses the call if the bits of its first argument that are in `mask` equal `value`. */
static void refuse_if(struct filter *filter, int call, uint32_t mask, uint32_t value)
{
	note(filter,
	     seccomp_rule_add(filter->rules, SCMP_ACT_ERRNO(EPERM), call, 1, SCMP_A0(SCMP_CMP_MASKED_EQ, mask, value)));
}

static void refuse_namespaces(struct filter *filter)
{
	/* A filter cannot read the flags of clone3. C libraries fall back to clone. */
	add_rule(filter, SYS_clone3, SCMP_ACT_ERRNO(ENOSYS));
	for (uint32_t bit = 1; bit != 0; bit <<= 1) {
		if ((bit & NAMESPACES) != 0) {
			refuse_if(filter, SYS_clone, bit, bit);
			refuse_if(filter, SYS_unshare, bit, bit);
		}
	}
}

/* A value with all bits set only asks for the current personality, and a rule cannot make an exception. So the rules
 * refuse each harmful bit if the next one, in a cycle, is clear, and all of them if a harmless bit is clear. */
static void refuse_personalities(struct filter *filter)
{
	uint32_t previous = 1U << 31;
	for (uint32_t bit = 1; bit != 0; bit <<= 1) {
		if ((bit & HARMLESS_PERSONALITY) != 0) {
			refuse_if(filter, SYS_personality, ~HARMLESS_PERSONALITY | bit, ~HARMLESS_PERSONALITY);
		} else {
			refuse_if(filter, SYS_personality, previous | bit, previous);
			previous = bit;
		}
	}
}

static bool allows(const struct confinement *confinement, enum optional_call call)
{
	return (confinement->allowed_calls >> call & 1) != 0;
}

int filter_install(uint32_t capabilities, const struct confinement *confinement)
{
	struct filter filter = filter_create(SCMP_ACT_KILL_PROCESS);
	for (size_t i = 0; i < COUNT(refused); i++) {
		if ((refused[i].unless & capabilities) == 0)
			add_rule(&filter, refused[i].call, SCMP_ACT_ERRNO(EPERM));
	}
	for (size_t i = 0; i < COUNT(optional); i++) {
		if ((optional[i].refusal.unless & capabilities) == 0 && !allows(confinement, optional[i].option))
			add_rule(&filter, optional[i].refusal.call, SCMP_ACT_ERRNO(EPERM));
	}
	if ((capabilities & ADMIN) == 0)
		refuse_namespaces(&filter);
	if (!allows(confinement, OPTIONAL_PERSONALITY))
		refuse_personalities(&filter);
	if (!allows(confinement, OPTIONAL_AF_ALG))
		refuse_if(&filter, SYS_socket, UINT32_MAX, AF_ALG);
	refuse_if(&filter, SYS_socket, UINT32_MAX, AF_VSOCK);
#ifdef __x86_64__
	/* libseccomp has one action for all other instruction sets, but a program may probe for the calls of x32. So a
	 * filter of its own kills the others, and the main one reports that those calls do not exist. */
	struct filter others = filter_create(SCMP_ACT_KILL_PROCESS);
	note(&others, seccomp_arch_add(others.rules, SCMP_ARCH_X32));
	note(&filter, filter_load(&others, NULL) == 0 ? 0 : -errno);
	note(&filter, seccomp_attr_set(filter.rules, SCMP_FLTATR_ACT_BADARCH, SCMP_ACT_ERRNO(ENOSYS)));
#endif
	return filter_load(&filter, NULL);
}

int filter_watch_users(void)
{
	struct filter filter = filter_create(SCMP_ACT_ALLOW);
	int watch = -1;
	for (size_t i = 0; i < COUNT(changes); i++)
		add_rule(&filter, changes[i].call, SCMP_ACT_NOTIFY);
	filter_load(&filter, &watch);
	return watch;
}

bool filter_take_change(int watch)
{
	struct seccomp_notif call = {0};
	bool other = false;
	if (ioctl(watch, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
		return false;
	for (const struct change *change = changes; change < changes + COUNT(changes); change++) {
		for (int i = 0; change->call == call.data.nr && i < change->count; i++) {
			uid_t id = (uid_t)call.data.args[change->first + i];
			other = other || (id != 0 && id != (uid_t)-1);
		}
	}
	struct seccomp_notif_resp response = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
	ioctl(watch, SECCOMP_IOCTL_NOTIF_SEND, &response);
	return other;
}
