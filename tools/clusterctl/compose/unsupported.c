/* The commands and options of Docker Compose that are not in commands_compose.c, and what to do instead. */
#include "command.h"

#define DOCKER "it does not concern the cluster, so use `docker compose` for it"
#define IN_FILE "put it into the service, or into a second file for --file"

/* clang-format off */
static const struct row {
	const char *verbs; /* NULL: any */
	const char *words;
	const char *remedy; /* NULL: it asks for what happens anyway */
} rows[] = {
	{NULL, "--ansi=never --ansi=auto --no-ansi --no-color --progress=plain --progress=auto", NULL},
	{"up run", "--menu=false --quiet-pull --yes -y", NULL},
	{"ps pull", "--no-trunc --orphans --ignore-buildable --no-parallel", NULL},
	{"", "alpha bridge publish push", DOCKER},
	{"", "attach", "use `compose logs --follow`, or `compose exec` for a shell"},
	{"", "commit export", "copy the files with `compose cp`"},
	{"", "create", "`compose pull` and `compose build` prepare the images, and `compose up` starts them"},
	{"", "events", "use `compose logs --follow`, or `clusterctl problems`"},
	{"", "images", "`clusterctl job status JOB` shows the image of each task"},
	{"", "stats", "use `clusterctl top`"},
	{"", "pause unpause", "use `compose stop` and `compose start`"},
	{"", "port", "`compose ps SERVICE` shows the node and the port"},
	{"", "rm", "use `compose down SERVICE`"},
	{"", "version -v", "use `clusterctl --version`"},
	{"", "volumes", "use `clusterctl volume list`"},
	{"", "--workdir", "use --project-directory"},
	{"build", "--compress --force-rm --no-rm", DOCKER},
	{"pull", "--include-deps", "name those services too"},
	{"cp", "--all --follow-link -L", "name the link's target, and the replica with --index"},
	{"down", "--rmi", "leave it out, because the nodes delete unused images themselves"},
	{"exec", "--detach -d", "use `compose run --detach`, or put this command in the background"},
	{"exec", "--privileged", "use --user root, and `cap_add` in the service"},
	{"ls", "--filter", "filter the output of --format json"},
	{"build", "--parallel", "leave it out, because Compose already builds independent images at the same time"},
	{"ps", "--filter --orphans", "use `ps --status`, or filter the output of --format json"},
	{"pull", "--ignore-pull-failures --policy", "name the services to pull, and see `pull_policy`"},
	{"run", "--cap-add --cap-drop --env-from-file --label -l --volume --volumes -v", IN_FILE},
	{"run", "--name --publish --service-ports -P --use-aliases", "only a service has names and ports, so use `up`"},
	{"run", "--remove-orphans", "use `compose up --remove-orphans`"},
	{"up", "--always-recreate-deps --no-recreate", "name the services, with --force-recreate or --no-deps"},
	{"up", "--attach --no-attach --timestamps --menu", "use `up --detach`, and then `compose logs --follow SERVICE`"},
	{"up", "--no-start", "`compose pull` and `compose build` prepare the images without starting them"},
	{"up", "--timeout -t", "set `stop_grace_period`, or run `compose stop -t` first"},
	{NULL, "watch --watch -w", "run `compose up` after each change"},
	{NULL, "--dry-run", "only `up` has a dry run: `compose up --dry-run`"},
	{NULL, "--ansi --progress --verbose --quiet -q --quiet-build", "progress is plain text on stderr; redirect that"},
	{NULL, "--all-resources --compatibility --parallel", "leave it out, because the cluster decides this"},
	{NULL, "--insecure-registry", "name the registry in /etc/containers/registries.conf on the nodes"},
};
/* clang-format on */

static bool has_word(const char *list, struct slice word)
{
	while (!slice_equal((struct slice){list, strcspn(list, " ")}, word) && (list = strchr(list, ' ')) != NULL)
		list++;
	return list != NULL;
}

static const struct row *find(const char *verb, struct slice word, bool refused)
{
	for (const struct row *row = rows; row < rows + sizeof rows / sizeof *rows; row++) {
		if ((row->remedy != NULL) == refused && (row->verbs == NULL || has_word(row->verbs, slice_of(verb))) &&
		    has_word(row->words, word))
			return row;
	}
	return NULL;
}

bool compose_refuse(const char *verb, struct slice word)
{
	const struct row *row = find(verb, word, true);
	if (row != NULL)
		print_error("`compose %s%s%.*s` is not supported; %s", verb, verb[0] != '\0' ? " " : "",
		            SLICE_ARGS(word), row->remedy);
	return row != NULL;
}

int compose_count_needless(const char *verb, char *const *words)
{
	char pair[64];
	snprintf(pair, sizeof pair, "%s=%s", words[0], words[1] != NULL ? words[1] : "");
	return find(verb, slice_of(words[0]), false) != NULL ? 1 : find(verb, slice_of(pair), false) != NULL ? 2 : 0;
}
