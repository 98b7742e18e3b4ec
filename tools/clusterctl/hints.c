/* Advice for unknown commands, unknown options and wrong addresses; see hints.h. A guess by spelling can name the
 * opposite of what was meant ("kv set" is one letter from "kv get"), so words are first looked up by meaning. No advice
 * leads from words that ask to read to a command that changes something. */
#include "hints.h"

#include "aliases.h"
#include "help.h"

#include "base/suggest.h"

#include <string.h>

/* The last words of our commands that only read, and of other tools' commands. */
#define READING                                                                                                       \
	"list,ls,ps,get,show,status,describe,inspect,info,read,cat,view,logs,log,tail,output,history,top,stat,stats," \
	"events,watch,wait,diff,plan,check,count,lookup,observe,metrics,graph,endpoints,rollout,skipped,config,port," \
	"query,print,state,result,problems,doctor,audit,sql,clock"

#define JOBS "\"job list\", \"job status JOB\" or \"logs JOB\""
#define IMAGE "an image runs with \"compose up\", or as a job with the setting `image` and \"job run FILE\""

/* What Docker, kubectl, Nomad and Temporal have. A row has first words, or pairs; the first pair that matches counts. */
static const struct {
	const char *words, *advice;
} habits[] = {
	{"list,ls,get", "did you mean \"job list\", \"workflow list\", \"allocation list\" or \"node list\"?"},
	{"show,describe,inspect",
         "did you mean \"job status\", \"workflow show\", \"allocation status\" or \"node status\"?"},
	{"service,services,svc,deployment,deployments,container,containers,statefulset,daemonset,replicaset",
         "a service is a job; use " JOBS ", or see \"job --help\""},
	{"service ps,job allocs,job ps,task,tasks",
         "use \"allocation list\" for tasks of jobs, or \"workflow list\" for background tasks"},
	{"service scale,scale", "use \"job scale JOB COUNT\", or \"compose scale SERVICE=N\""},
	{"service rm,service remove,job delete,job rm,job remove,job purge,rm,delete",
         "use \"job stop JOB\" or \"compose down\"; a stopped job expires by itself"},
	{"apply -f,apply --filename",
         "give .flow files or directories as arguments; without a project, use \"job run FILE\""},
	{"create,service create,service update,job apply,job update,job deploy,update,set,edit,stack "
         "deploy,up",
         "use \"job run FILE\" for a .flow file, \"compose up\" for a Compose file, or \"deploy\" for a worker"},
	{"run -d,run --detach,run --name,run --rm,run -p,run -e,run -it,run --image", IMAGE},
	{"rollout,deployment status,job deployments", "use \"job rollout JOB\" to see it, or \"job history JOB\""},
	{"rollout restart,allocation restart,allocation stop,allocation delete", "use \"job restart JOB\""},
	{"rollout undo,rollback,service rollback,deployment fail", "use \"job revert JOB\", or \"compose revert\""},
	{"deployment promote", "use \"job promote JOB\""},
	{"validate,job validate", "use \"job check FILE\""},
	{"diff,job diff", "use \"job plan FILE\""},
	{"stack", "use \"compose ls\" and \"compose ps\", or see \"compose --help\""},
	{"cordon,node cordon,node update",
         "use \"node eligibility NAME --disable\" or --enable, or \"node drain NAME\""},
	{"node rm,node remove,node delete", "use \"member leave NAME\", or \"member remove NAME\" if it has failed"},
	{"events,event",
         "use \"problems\" for what is wrong, \"job status JOB\" for its events, or \"audit\" for changes"},
	{"system,df,job top,node top,job stats", "use \"top\" for CPU, memory and disk, or \"status\""},
	{"image,images", "\"job status JOB\" shows the image of each task; nodes pull and delete images themselves"},
	{"build,pull,push",
         "use \"compose build\" or \"compose pull\"; \"compose up\" sends built images to the cluster"},
	{"network,networks,port,port-forward", "\"job endpoints JOB\" shows the addresses and ports of a job"},
	{"attach", "use \"logs -f JOB\""},
	{"operator,server,cluster,swarm,agent,agent-info,peers",
         "use \"member list\" or \"status\", or see \"member --help\""},
	{"config,configmap,configmaps",
         "use \"context list\" for clusters, \"setting list\" for settings, or \"kv list\" for keys"},
	{"config use-context,context use", "set CLUSTERD_CONTEXT=NAME, or give the option --context NAME"},
	{"context create", "use \"context set NAME\""},
	{"namespace create,namespace apply", "the first write with --namespace NAME creates a namespace"},
	{"var put", "use \"kv put\" or \"secret put\""},
	{"secret get", "\"secret show NAME\" describes it; only steps and tasks can read its value"},
	{"schedule,schedules,cron,cronjob,cronjobs",
         "a schedule is a periodic job; use \"job list --type periodic\" or \"job status JOB\""},
	{"schedule create,schedule update", "use \"job run FILE\" for a job with a `schedule`"},
	{"schedule trigger,job trigger,job periodic", "use \"job dispatch NAME\" to start a run now"},
	{"logs --previous,logs -previous",
         "`logs` has the output of every attempt; for one, use \"job history JOB\" and \"allocation logs ID\""},
	{"job history -p,job history -full",
         "\"process show NAME@VERSION\" prints a version, and \"job plan FILE\" a difference"},
	{"job stop -purge,job stop --purge", "leave it out, because a stopped job expires by itself"},
	{"workflow signal --name,workflow signal --input,workflow start --type,workflow start --input",
         "give the name and the value as arguments"},
	{"uncordon,node uncordon", "use \"node eligibility NAME --enable\", or \"node drain NAME --cancel\""},
	{"var,var list,var get", "use \"kv list\" and \"kv get KEY\", or \"secret list\""},
	{"job create", "use \"job run FILE\" for a new job, or \"job dispatch NAME\" for a run of an existing one"},
	{"stop,kill", "did you mean \"job stop\", \"compose stop\" or \"workflow cancel\"?"},
	{"stats --no-stream,stats -a,stats --all,stats --format", "for the CPU and memory of jobs, use \"top\""},
	{"allocation logs -job,allocation status -job", "for a job, use \"logs JOB\" or \"job status JOB\""},
	{"workflow list --query,workflow list -q,workflow count --query", "use filters such as --state and --process"},
	{"schedule pause,schedule unpause,schedule toggle", "use \"job pause JOB\" or \"job resume JOB\""},
	{"workflow execute,workflow run", "use \"workflow start NAME --wait\", or \"run FILE\""},
	{"workflow result", "use \"workflow wait ID\""},
	{"workflow query,workflow stack,workflow trace", "use \"workflow show ID\" or \"workflow history ID\""},
	{"workflow update", "use \"workflow request ID NAME\""},
	{"workflow reset,workflow restart", "use \"workflow retry ID\" or \"workflow fork ID\""},
	{"task-queue,activity", "use \"worker list\" or \"queue list\""},
	{"server start-dev,agent -dev", "use \"dev\", or run clusterd"},
	{"acl,auth,user,users", "use \"token list\", or see \"token --help\""},
};

/* Options that any command may be given. */
static const struct {
	const char *options, *advice;
} habitual_options[] = {
	{"--format", "use -o json"},
	{"--run-id,--reason,--task-queue", "there is nothing like it, so leave it out"},
	{"-namespace,-n", "use --namespace NAME"},
	{"--all-namespaces,-A", "a command that chooses no namespace shows all of them"},
};

/* Verbs with about the same meaning. The first one that the noun has is suggested. */
static const char *const synonyms[][10] = {
	{"put", "set", "write"},
	{"get", "show", "status", "list", "read", "cat", "view"},
	{"delete", "remove", "revoke", "unload", "del", "rm"},
	{"stop", "cancel", "kill", "abort"},
	{"start", "run"},
	{"create", "register", "grant", "put", "add", "new"},
	{"logs", "tail", "output"},
	{"save", "create", "backup"},
	{"revert", "rollback", "undo"},
};

static const char *last_word(const char *words)
{
	return strrchr(words, ' ') != NULL ? strrchr(words, ' ') + 1 : words;
}

static const char *habit(const char *first, const char *second)
{
	char words[128];
	snprintf(words, sizeof words, "%s%s%s", first, second[0] != '\0' ? " " : "", second);
	for (size_t i = 0; i < sizeof habits / sizeof habits[0]; i++) {
		if (is_among(words, habits[i].words))
			return habits[i].advice;
	}
	return NULL;
}

static bool hint_synonym(const char *noun, const char *verb)
{
	for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++) {
		const char *const *other = synonyms[i];
		while (*other != NULL && strcmp(*other, verb) != 0)
			other++;
		if (*other == NULL)
			continue;
		for (other = synonyms[i]; *other != NULL; other++) {
			if (command_named(noun, *other) != NULL)
				return fprintf(stderr, "did you mean \"%s %s\"?\n", noun, *other) > 0;
		}
	}
	return false;
}

/* A verb without its noun: names every command that has it. */
static bool hint_nouns(const char *verb)
{
	size_t count = 0;
	for (size_t i = 0; i < command_count(); i++)
		count += strcmp(last_word(command_at(i)->words), verb) == 0;
	for (size_t i = 0, named = 0; named < count; i++) {
		if (strcmp(last_word(command_at(i)->words), verb) != 0)
			continue;
		named++;
		const char *before = named == 1 ? "did you mean " : named == count ? " or " : ", ";
		fprintf(stderr, "%s\"%s\"%s", before, command_at(i)->words, named == count ? "?\n" : "");
	}
	return count > 0;
}

/* What was meant is nearer than this to what was typed: a short word has few letters to get wrong. */
static size_t reach(struct slice typed)
{
	size_t far = typed.size / 3 + 1;
	return far < 3 ? far : 3;
}

/* One letter is wrong or missing, the letters are in another order, or the end is missing. Anything else is another word. */
static bool is_slip(const char *typed, const char *words)
{
	bool same_letters = strlen(typed) == strlen(words) && typed[strspn(typed, words)] == '\0' &&
	                    words[strspn(words, typed)] == '\0';
	return same_letters || edit_distance(slice_of(typed), slice_of(words)) <= 1 ||
	       strncmp(typed, words, strlen(typed)) == 0;
}

/* Names the command, or the noun, that is nearly what was typed. */
static bool hint_spelling(const char *typed, bool only_reading)
{
	size_t best = reach(slice_of(typed));
	struct slice nearest = {0};
	for (size_t i = 0; i < 2 * command_count(); i++) {
		const char *words = command_at(i / 2)->words;
		struct slice candidate = {words, i % 2 == 0 ? strlen(words) : strcspn(words, " ")};
		bool changes = words[candidate.size] == '\0' && !is_among(last_word(words), READING);
		if (changes && (only_reading || !is_slip(typed, words)))
			continue;
		bool begun = strlen(typed) > 2 && strlen(typed) <= candidate.size &&
		             strncmp(words, typed, strlen(typed)) == 0;
		size_t far = begun ? 0 : edit_distance(slice_of(typed), candidate);
		nearest = far < best ? candidate : nearest;
		best = far < best ? far : best;
	}
	return nearest.size > 0 && fprintf(stderr, "did you mean \"%.*s\"?\n", SLICE_ARGS(nearest)) > 0;
}

static bool hint_by_meaning(const char *first, const char *second)
{
	const char *noun = noun_named(first);
	const char *advice = habit(noun != NULL ? noun : first, second);
	if (advice == NULL && noun != NULL && hint_synonym(noun, second))
		return true;
	if (advice == NULL && noun == NULL && (noun = noun_named(second)) != NULL) { /* the verb came first */
		advice = habit(noun, first);
		int taken;
		const struct command_line *command = find_command((const char *[]){second, first}, 2, &taken);
		if (advice == NULL && command != NULL && taken == 2)
			return fprintf(stderr, "did you mean \"%s\"?\n", command->words) > 0;
		if (advice == NULL && hint_synonym(noun_named(second), first))
			return true;
	}
	if (advice == NULL && is_among(first, "get,list,describe"))
		advice = habit(second, "");
	advice = advice != NULL ? advice : habit(first, "");
	return advice != NULL ? fprintf(stderr, "%s\n", advice) > 0 : noun_named(first) == NULL && hint_nouns(first);
}

void refuse_command(const char *const *words, int count)
{
	char joined[128];
	const char *second = count > 1 ? words[1] : "";
	bool has_noun = noun_named(words[0]) != NULL;
	if (has_noun && count == 1 && strcmp(words[0], "services") != 0) {
		fprintf(stderr, "clusterctl: \"%s\" needs a verb:\n", words[0]);
		print_commands(stderr, noun_named(words[0]));
		return;
	}
	if (strcmp(words[0], "compose") == 0 && compose_refuse("", slice_of(second)))
		return;
	snprintf(joined, sizeof joined, "%s%s%s", words[0], count > 1 ? " " : "", second);
	fprintf(stderr, "clusterctl: unknown command \"%s\"; ", joined);
	bool reads = is_among(words[0], READING) || is_among(second, READING);
	if (hint_by_meaning(words[0], second) || hint_spelling(joined, true) ||
	    (!reads && hint_spelling(joined, false)) ||
	    (!has_noun && (hint_spelling(words[0], true) || (!reads && hint_spelling(words[0], false)))))
		return;
	fprintf(stderr, "see clusterctl %s%s--help\n", has_noun ? noun_named(words[0]) : "", has_noun ? " " : "");
}

void refuse_option(const char *const *words, int count, const struct flag *flags, struct slice option)
{
	const struct flag *tables[] = {flags, global_flags};
	int taken;
	const struct command_line *command = find_command(words, count, &taken);
	bool has_program = command != NULL && (command->command_follows ||
	                                       strstr(command->usage, "-- ") != NULL); /* whose option it may be */
	const char *nearest = NULL;
	char typed[64];
	size_t best = reach(option);
	snprintf(typed, sizeof typed, "%.*s", SLICE_ARGS(option));
	const char *advice = count > 0 ? habit(command != NULL ? command->words : words[0], typed) : NULL;
	if (advice == NULL && command == NULL && count > (count > 0 && noun_named(words[0]) != NULL) &&
	    strcmp(words[0], "help") != 0) {
		refuse_command(words, count);
		return;
	}
	for (size_t i = 0; i < 2; i++) {
		for (const struct flag *flag = tables[i]; flag->name != NULL; flag++) {
			size_t far = edit_distance(option, slice_of(flag->name));
			nearest = far < best ? flag->name : nearest;
			best = far < best ? far : best;
		}
	}
	for (size_t i = 0; i < sizeof habitual_options / sizeof habitual_options[0] && advice == NULL && !has_program;
	     i++)
		advice = (nearest == NULL || best > 1) && is_among(typed, habitual_options[i].options)
		                 ? habitual_options[i].advice
		                 : NULL;
	if (advice == NULL && nearest != NULL)
		print_error("unknown option %s; did you mean %s?", typed, nearest);
	else
		print_error("unknown option %s; %s", typed,
		            advice != NULL    ? advice
		            : command != NULL ? "use one of those below, leave it out, or put -- before an argument "
		                                "that starts with a dash"
		                              : "see --help");
	if (command == NULL || (advice == NULL && nearest != NULL))
		return;
	for (const struct flag *flag = flags; flag->name != NULL; flag++)
		fprintf(stderr, "%s%s%s", flag == flags ? "Its options: " : "", flag->name,
		        flag[1].name != NULL ? " " : "\n");
	print_command_usage(command);
}

void hint_for_arguments(const struct command_line *command, bool too_many)
{
	char noun[64];
	snprintf(noun, sizeof noun, "%.*s", (int)strcspn(command->words, " "), command->words);
	const struct command_line *list = command_named(noun, "list");
	if (too_many && is_among(command->words, "status,job list"))
		fputs("For one job, use: clusterctl job status JOB\n", stderr);
	else if (too_many && strcmp(command->words, "stats") == 0)
		fputs("For the CPU and memory of jobs, use: clusterctl top\n", stderr);
	else if (!too_many && list != NULL && list != command && is_among(last_word(command->words), "show,status"))
		fprintf(stderr, "For all of them, use: clusterctl %s\n", list->words);
}

const char *hint_for_address(const struct context *context)
{
	if (context->client != NULL || context->address == NULL || context->error.code != ERR_CLOSED)
		return NULL;
	if (strstr(context->address, "://") == NULL && context->error.reason != REASON_NOT_A_NODE)
		return NULL;
	return "clusterctl does not use the HTTP API. Give it HOST:PORT, without http://, as in the node's --listen "
	       "(port 9189 "
	       "by default), or use --data-dir DIR.";
}
