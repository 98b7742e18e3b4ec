/* Creates a process directly in its cgroup. Moving a process there takes a lock that holds up every fork and exit on the
 * machine, and first waits for an RCU grace period, which is longer than most small commands run.
 *
 * Only clone3 can do this, and the C library has no wrapper for it. The new process shares the caller's stack, as after
 * vfork, so it must not return from the function that makes the system call. That takes a few lines of assembly.
 * Sanitizers have to know about such a process, and only know vfork. */
#include "process/launch.h"

#include <linux/sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifdef __has_feature
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZED
#endif
#elif defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED
#endif

#if defined(__x86_64__) && !defined(SANITIZED)

pid_t launch_clone(int cgroup, void (*run)(void *context), void *context)
{
	struct clone_args args = {
		.flags = CLONE_VM | CLONE_VFORK | CLONE_INTO_CGROUP,
		.exit_signal = SIGCHLD,
		.cgroup = (unsigned)cgroup,
	};
	long result = SYS_clone3;
	/* The child steps over the red zone and aligns its stack before it calls `run`. */
	__asm__ volatile("syscall\n\t"
	                 "test %%rax, %%rax\n\t"
	                 "jnz 1f\n\t"
	                 "sub $128, %%rsp\n\t"
	                 "and $-16, %%rsp\n\t"
	                 "mov %%rdx, %%rdi\n\t"
	                 "call *%%rbx\n\t"
	                 "ud2\n"
	                 "1:"
	                 : "+a"(result)
	                 : "D"(&args), "S"(sizeof args), "d"(context), "b"(run)
	                 : "rcx", "r11", "cc", "memory");
	return result > 0 ? (pid_t)result : -1;
}

#else

pid_t launch_clone(int cgroup, void (*run)(void *context), void *context)
{
	(void)cgroup, (void)run, (void)context;
	return -1;
}

#endif

pid_t launch_fork([[maybe_unused]] int cgroup)
{
#ifdef SANITIZED
	return -1;
#else
	struct clone_args args = {.flags = CLONE_INTO_CGROUP, .exit_signal = SIGCHLD, .cgroup = (unsigned)cgroup};
	return (pid_t)syscall(SYS_clone3, &args, sizeof args);
#endif
}
