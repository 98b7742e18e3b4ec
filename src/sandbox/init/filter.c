/* See filter.h. Most of the refused calls also need a capability that the command lacks. The others expose parts of
 * the kernel that services do not need and that have often been exploited. */
#include "sandbox/init/filter.h"

#include "records/optional_calls.h"

#include <elf.h>
#include <errno.h>
#include <link.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/personality.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define STEPS_MAX 192
#define X32_CALLS 0x40000000U
#define LITTLE (__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__)
#define FIRST_ARGUMENT (offsetof(struct seccomp_data, args) + (LITTLE ? 0 : 4)) /* its lower half */
#define NAMESPACES \
	(CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET)

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker defines it */
extern const ElfW(Ehdr) __ehdr_start;

/* clang-format off */
#define NEVER 0U
#define ADMIN (1U << CAP_SYS_ADMIN)
#define WITH(capability) (1U << CAP_##capability)

static const struct refusal {
	unsigned call;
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
	unsigned call;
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

struct program {
	struct sock_filter steps[STEPS_MAX];
	unsigned short count;
};

_Static_assert(2 * (COUNT(refused) + COUNT(optional)) + 48 <= STEPS_MAX, "the filter must fit");

static void load(struct program *program, unsigned offset)
{
	program->steps[program->count++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset);
}

static void give(struct program *program, unsigned action)
{
	program->steps[program->count++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, action);
}

static void jump(struct program *program, unsigned short test, unsigned value, unsigned char yes, unsigned char no)
{
	program->steps[program->count++] = (struct sock_filter)BPF_JUMP(BPF_JMP | test | BPF_K, value, yes, no);
}

static void give_if(struct program *program, unsigned short test, unsigned value, unsigned action)
{
	jump(program, test, value, 0, 1);
	give(program, action);
}

static void refuse_namespaces(struct program *program, unsigned call)
{
	jump(program, BPF_JEQ, call, 0, 4);
	load(program, FIRST_ARGUMENT);
	give_if(program, BPF_JSET, NAMESPACES, SECCOMP_RET_ERRNO | EPERM);
	give(program, SECCOMP_RET_ALLOW);
}

static void refuse_sockets(struct program *program, bool allows_cryptography)
{
	jump(program, BPF_JEQ, SYS_socket, 0, 6);
	load(program, FIRST_ARGUMENT);
	give_if(program, BPF_JEQ, AF_VSOCK, SECCOMP_RET_ERRNO | EPERM);
	give_if(program, BPF_JEQ, AF_ALG, allows_cryptography ? SECCOMP_RET_ALLOW : SECCOMP_RET_ERRNO | EPERM);
	give(program, SECCOMP_RET_ALLOW);
}

static void refuse_personalities(struct program *program)
{
	jump(program, BPF_JEQ, SYS_personality, 0, 6);
	load(program, FIRST_ARGUMENT);
	give_if(program, BPF_JEQ, UINT32_MAX, SECCOMP_RET_ALLOW); /* it only asks for the current one */
	give_if(program, BPF_JSET, ~(unsigned)(PER_LINUX32 | UNAME26), SECCOMP_RET_ERRNO | EPERM);
	give(program, SECCOMP_RET_ALLOW);
}

static int install(struct program *program, unsigned flags)
{
	give(program, SECCOMP_RET_ALLOW);
	const struct sock_fprog whole = {program->count, program->steps};
	return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags | SECCOMP_FILTER_FLAG_SPEC_ALLOW, &whole);
}

int filter_install(uint32_t capabilities, const struct confinement *confinement)
{
	struct program program = {.count = 0};
	unsigned own = __ehdr_start.e_machine | (sizeof(long) == 8 ? __AUDIT_ARCH_64BIT : 0) |
	               (LITTLE ? __AUDIT_ARCH_LE : 0);
	/* Calls have other numbers in the other instruction sets that a machine can run. */
	load(&program, offsetof(struct seccomp_data, arch));
	jump(&program, BPF_JEQ, own, 1, 0);
	give(&program, SECCOMP_RET_KILL_PROCESS);
	load(&program, offsetof(struct seccomp_data, nr));
	give_if(&program, BPF_JGE, X32_CALLS, SECCOMP_RET_ERRNO | ENOSYS);
	for (size_t i = 0; i < COUNT(refused); i++) {
		if ((refused[i].unless & capabilities) == 0)
			give_if(&program, BPF_JEQ, refused[i].call, SECCOMP_RET_ERRNO | EPERM);
	}
	for (size_t i = 0; i < COUNT(optional); i++) {
		if ((optional[i].refusal.unless & capabilities) == 0 &&
		    (confinement->allowed_calls >> optional[i].option & 1) == 0)
			give_if(&program, BPF_JEQ, optional[i].refusal.call, SECCOMP_RET_ERRNO | EPERM);
	}
	if ((capabilities & ADMIN) == 0) {
		/* A filter cannot read the flags of clone3. C libraries fall back to clone. */
		give_if(&program, BPF_JEQ, SYS_clone3, SECCOMP_RET_ERRNO | ENOSYS);
		refuse_namespaces(&program, SYS_clone);
		refuse_namespaces(&program, SYS_unshare);
	}
	if ((confinement->allowed_calls >> OPTIONAL_PERSONALITY & 1) == 0)
		refuse_personalities(&program);
	refuse_sockets(&program, (confinement->allowed_calls >> OPTIONAL_AF_ALG & 1) != 0);
	return install(&program, 0);
}

int filter_watch_users(void)
{
	struct program program = {.count = 0};
	load(&program, offsetof(struct seccomp_data, nr));
	for (size_t i = 0; i < COUNT(changes); i++)
		give_if(&program, BPF_JEQ, changes[i].call, SECCOMP_RET_USER_NOTIF);
	return install(&program, SECCOMP_FILTER_FLAG_NEW_LISTENER);
}

bool filter_take_change(int watch)
{
	struct seccomp_notif call = {0};
	bool other = false;
	if (ioctl(watch, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
		return false;
	for (const struct change *change = changes; change < changes + COUNT(changes); change++) {
		for (int i = 0; change->call == (unsigned)call.data.nr && i < change->count; i++) {
			uid_t id = (uid_t)call.data.args[change->first + i];
			other = other || (id != 0 && id != (uid_t)-1);
		}
	}
	struct seccomp_notif_resp response = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
	ioctl(watch, SECCOMP_IOCTL_NOTIF_SEND, &response);
	return other;
}
