#include "os/log.h"
#include "base/memory.h"
#include "backup/backup.h"
#include "daemon/config.h"
#include "daemon/doctor/task_trial.h"
#include "daemon/host.h"
#include "daemon/storage/salvage.h"
#include "process/cgroup.h"
#include "process/child.h"
#include "process/init.h"
#include "executor/images/images.h"
#include "process/launch.h"
#include "process/supervisor.h"
#include "overlay/router/router.h"

#include <openssl/crypto.h>

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LAST_WORDS_MS 1000

static int failed(const struct error *error)
{
	log_set_patience(LAST_WORDS_MS); /* nothing else waits for this process */
	log_write(LOG_ERROR, "node", "%s", error->text);
	return 1;
}

static int run(struct config *config)
{
	struct error error = {0};
	struct error reason = {0};
	if (init_if_first_process() != 0) {
		error_set(&error, ERR_IO, "cannot create a process: %s", strerror(errno));
		return failed(&error);
	}
	config->cgroup_limits = cgroup_enable_limits(&reason) == 0;
	if (!config->cgroup_limits)
		log_write(reason.code == ERR_NOT_FOUND ? LOG_DEBUG : LOG_INFO, "jobs",
		          "memory limits are enforced by polling: %s", reason.text);
	launch_raise_files();
	return host_run(config, &error) != 0 ? failed(&error) : 0;
}

static int write_salvage(const struct config *config)
{
	struct error error = {0};
	struct salvaged salvaged;
	if (salvage(config->data_dir, config->salvage, &salvaged, &error) != 0)
		return failed(&error);
	printf("entry %" PRIu64 " of term %" PRIu64 " is the last one in %s\n", salvaged.index, salvaged.term,
	       config->salvage);
	return 0;
}

/* libcrypto would keep a text for each of its errors, which takes half a MiB. Nobody reads them: TLS has texts of its own. */
static void spare_texts(void)
{
	OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CRYPTO_STRINGS, NULL);
}

int main(int argc, char **argv)
{
	struct config config;
	struct error error = {0};
	runners_main(argc, argv);
	images_pull_main(argc, argv);
	router_main(argc, argv);
	backup_task_main(argc, argv);
	task_trial_main(argc, argv);
	spare_texts();
	if (config_read(argc, argv, &config, &error) != 0) {
		fprintf(stderr, "clusterd: %s\n", error.text);
		return 2;
	}
	int status = 0;
	if (config.help || config.man || config.markdown) {
		struct buffer text = BUFFER_EMPTY;
		(config.help ? config_help : config.man ? config_man : config_markdown)(&text);
		fputs(buffer_string(&text), stdout);
		buffer_finish(&text);
	} else if (config.version) {
		puts("clusterd " CLUSTERD_VERSION);
	} else {
		log_set_level(config.log_level);
		log_set_json(config.log_json);
		mem_cache_start();
		status = config.salvage != NULL ? write_salvage(&config) : run(&config);
		mem_cache_stop();
	}
	config_finish(&config);
	return status;
}
