/* Gives up privileges. Both init and the daemon's program contain this file. */
#include "sandbox/init/order.h"

#include <grp.h>
#include <linux/capability.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int account_become(const struct account *account)
{
	if (!account->switches)
		return 0;
	if (setgroups(account->group_count, account->groups) != 0 ||
	    setresgid(account->gid, account->gid, account->gid) != 0)
		return -1;
	return setresuid(account->uid, account->uid, account->uid);
}

int capabilities_set(uint32_t effective, uint32_t permitted)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct kept[_LINUX_CAPABILITY_U32S_3] = {
		{.effective = effective, .permitted = permitted}};
	return (int)syscall(SYS_capset, &header, kept);
}

int account_confine(const struct account *account)
{
	uint32_t kept = account->capabilities | account->withheld;
	int bounded;
	for (int i = 0; (bounded = prctl(PR_CAPBSET_READ, i)) >= 0; i++) {
		bool keeps = i < 32 && (account->capabilities >> i & 1) != 0;
		if (bounded != 0 && !keeps && prctl(PR_CAPBSET_DROP, i) != 0)
			return -1;
	}
	if (account_become(account) != 0 || capabilities_set(kept, kept) != 0 ||
	    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		return -1;
	return prctl(PR_SET_DUMPABLE, 0); /* the command cannot trace this process or open its descriptors */
}
