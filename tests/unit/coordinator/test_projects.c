/* Commands to projects, and their steps. The order in which the leader takes steps is in cluster/compose_project. */
#include "catalog/tables/jobs/ingress_table.h"
#include "catalog/tables/jobs/projects.h"
#include "coordinator/state/cluster/secrets.h"
#include "job_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define JOB(name, settings) "job shop_" name " { project = {name: \"shop\", service: \"" name "\"} " settings " }\n"
#define DB JOB("db", "type = service exec = [\"db\"]")
#define WEB(word) JOB("web", "type = service exec = [\"" word "\"] secrets = {PW: \"pw\"}")
#define MIGRATE JOB("migrate", "exec = [\"migrate\"]")
#define NAMES(field, name) .field = (ProtobufCBinaryData[]){BYTES(name)}, .n_##field = 1
#define STEPS "SELECT service, step FROM project_service WHERE state = 'waiting' ORDER BY 1"
#define RUNNING "SELECT name, version, count FROM job WHERE finished_ms IS NULL ORDER BY 1"

static int changes(struct machine_fixture *fixture, const char *source, Log__ProjectChange change)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("test.flow"),
	                                       .text = bytes_of(source != NULL ? source : ""));
	Log__Entry command = ENTRY_REGISTER();
	change.name = BYTES("shop");
	command.register_->files = LOG_ONE(&file);
	command.register_->n_files = source != NULL;
	command.register_->project = &change;
	asks(fixture, &command);
	return fixture->answer.code;
}

static void ups(struct machine_fixture *fixture, const char *source)
{
	assert_int_equal(changes(fixture, source, LOG_PROJECT_CHANGE()), 0);
}

static void controls(struct machine_fixture *fixture, enum project_action action)
{
	assert_int_equal(changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = action)), 0);
}

static uint64_t entry_of(struct machine_fixture *fixture)
{
	return strtoull(tells(fixture, "SELECT entry FROM project"), NULL, 10);
}

static void advances_as_of(struct machine_fixture *fixture, uint64_t entry)
{
	const Log__ProjectItem all[] = {LOG_PROJECT_ITEM(.name = BYTES("shop_db")),
	                                LOG_PROJECT_ITEM(.name = BYTES("shop_migrate")),
	                                LOG_PROJECT_ITEM(.name = BYTES("shop_web"))};
	changes(fixture, NULL,
	        LOG_PROJECT_CHANGE(.action = PROJECT_ADVANCE, .expected = entry, .items = LOG_ALL(all, 3),
	                           .n_items = 3));
}

static void advances(struct machine_fixture *fixture)
{
	advances_as_of(fixture, entry_of(fixture));
}

static void a_refused_command_changes_nothing(void **state)
{
	static const char all[] =
		"SELECT (SELECT count(*) FROM process), (SELECT count(*) FROM secret),"
		" (SELECT count(*) FROM project_revision), (SELECT group_concat(step || state) FROM project_service)";
	struct machine_fixture *fixture = *state;
	const Log__ProjectItem secret = LOG_PROJECT_ITEM(.name = BYTES("pw"), .value = BYTES("sealed"),
	                                                 .equal = BYTES(""));
	Log__ProjectChange change = LOG_PROJECT_CHANGE(.items = LOG_ONE(&secret), .n_items = 1, NAMES(remove, "db"));
	ups(fixture, DB);
	advances(fixture);
	runs(fixture, "job shop_other { type = service exec = [\"x\"] }");
	assert_tells(fixture, all, "2|0|1|updone");
	assert_int_equal(changes(fixture, WEB("1") JOB("db", "exec = [\"now a batch job\"]"), change), ERR_CONFLICT);
	assert_int_equal(changes(fixture, WEB("1") JOB("other", "type = service exec = [\"x\"]"), change),
	                 ERR_CONFLICT);
	assert_int_equal(changes(fixture, WEB("1") "job alone { exec = [\"x\"] }", change), ERR_INVALID);
	assert_int_equal(changes(fixture, WEB("1") "job {", change), ERR_INVALID);
	assert_int_equal(changes(fixture, DB, change), ERR_INVALID); /* no service uses the secret */
	change.conditional = true;
	assert_int_equal(changes(fixture, WEB("1"), change), ERR_CONFLICT);
	assert_tells(fixture, all, "2|0|1|updone");
	change.expected = 1;
	assert_int_equal(changes(fixture, WEB("1"), change), 0);
	assert_tells(fixture, all, "3|1|2|removewaiting,recreatewaiting");
}

static void a_job_changes_only_with_its_step(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, WEB("1"));
	advances(fixture);
	ups(fixture, WEB("2"));
	uint64_t decided = entry_of(fixture);
	ups(fixture, WEB("3"));
	advances_as_of(fixture, decided);
	assert_tells(fixture, RUNNING, "shop_web|1|1");
	advances(fixture);
	assert_tells(fixture, RUNNING, "shop_web|3|1");
}

static void a_step_does_not_undo_a_later_job_run(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, WEB("1"));
	runs(fixture, WEB("2"));
	advances(fixture);
	assert_tells(fixture, RUNNING, "shop_web|2|1");
}

static void start_keeps_a_scaled_count_and_up_does_not(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, DB);
	advances(fixture);
	scales(fixture, 1, 3);
	controls(fixture, PROJECT_STOP);
	advances(fixture);
	assert_tells(fixture, RUNNING, "");
	controls(fixture, PROJECT_START);
	advances(fixture);
	assert_tells(fixture, RUNNING, "shop_db|1|3");
	ups(fixture, DB);
	advances(fixture);
	assert_tells(fixture, RUNNING, "shop_db|1|1");
	assert_tells(fixture, "SELECT revision FROM project", "1");
}

static void a_batch_job_runs_again_only_with_a_change(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, MIGRATE WEB("1"));
	advances(fixture);
	ups(fixture, MIGRATE WEB("1"));
	assert_tells(fixture, STEPS, "migrate|up,web|up");
	ups(fixture, MIGRATE WEB("2"));
	assert_tells(fixture, STEPS, "migrate|recreate,web|up");
	assert_tells(fixture, RUNNING, "shop_web|1|1");
}

/* The leader compares the values, but another entry may replace the secret before this one is applied. */
static void a_secret_is_unchanged_only_if_its_envelope_still_is(void **state)
{
	struct machine_fixture *fixture = *state;
	Log__ProjectItem secret = LOG_PROJECT_ITEM(.name = BYTES("pw"), .value = BYTES("first"), .equal = BYTES(""));
	const Log__ProjectChange change = LOG_PROJECT_CHANGE(.items = LOG_ONE(&secret), .n_items = 1);
	changes(fixture, DB WEB("1"), change);
	advances(fixture);
	secret = LOG_PROJECT_ITEM(.name = BYTES("pw"), .value = BYTES("second"), .equal = BYTES("first"));
	changes(fixture, DB WEB("1"), change);
	assert_tells(fixture, STEPS, "db|up,web|up");
	secret.equal = BYTES("an earlier one");
	changes(fixture, DB WEB("1"), change);
	assert_tells(fixture, STEPS, "db|up,web|recreate");
	assert_int_equal(changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = PROJECT_REVERT, .revert_to = 1)), 0);
	assert_true(slice_is(machine_secret(fixture->machine, SLICE("pw")), "second"));
}

static void a_variable_of_an_earlier_release_is_not_replaced_under_its_version(void **state)
{
	static const char source[] = JOB("web", "type = service exec = [\"x\"] secrets = {URL: \"shop.web.env.URL\"}");
	struct machine_fixture *fixture = *state;
	Log__ProjectItem secret = LOG_PROJECT_ITEM(.name = BYTES("shop.web.env.URL"), .value = BYTES("first"),
	                                           .equal = BYTES(""));
	const Log__ProjectChange change = LOG_PROJECT_CHANGE(.items = LOG_ONE(&secret), .n_items = 1);
	assert_int_equal(changes(fixture, source, change), 0);
	advances(fixture);
	assert_int_equal(changes(fixture, source, change), ERR_CONFLICT);
	secret.equal = BYTES("first");
	assert_int_equal(changes(fixture, source, change), 0);
}

static void start_takes_dependencies_along_and_down_does_not(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, DB JOB("web", "type = service exec = [\"x\"] needs = \"shop_db\""));
	advances(fixture);
	controls(fixture, PROJECT_STOP);
	advances(fixture);
	changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = PROJECT_START, NAMES(services, "web")));
	assert_tells(fixture, STEPS, "db|start,web|start");
	advances(fixture);
	changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = PROJECT_DOWN, NAMES(services, "web")));
	assert_tells(fixture, STEPS, "web|remove");
}

static void start_reports_a_service_that_has_never_started(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, DB);
	controls(fixture, PROJECT_STOP);
	advances(fixture);
	controls(fixture, PROJECT_START);
	advances(fixture);
	assert_tells(fixture, "SELECT state FROM project_service", "blocked");
}

static void what_a_run_starts_is_no_revision(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, WEB("1"));
	changes(fixture, DB, LOG_PROJECT_CHANGE(NAMES(services, PROJECT_FOR_RUN)));
	controls(fixture, PROJECT_RESTART);
	assert_tells(fixture, "SELECT revision FROM project", "1");
	ups(fixture, DB WEB("1"));
	assert_tells(fixture, "SELECT revision FROM project", "2");
}

static void revert_skips_a_revision_with_the_same_versions(void **state)
{
	struct machine_fixture *fixture = *state;
	const Log__ProjectItem secret = LOG_PROJECT_ITEM(.name = BYTES("other"), .value = BYTES("sealed"),
	                                                 .equal = BYTES(""));
	runs(fixture, WEB("1"));
	controls(fixture, PROJECT_DOWN);
	advances(fixture);
	changes(fixture, NULL, LOG_PROJECT_CHANGE(.items = LOG_ONE(&secret), .n_items = 1));
	assert_tells(fixture, "SELECT rolled_out FROM project_revision", "1,1,0");
	controls(fixture, PROJECT_REVERT);
	assert_tells(fixture, "SELECT target FROM project_service", "1");
}

static void a_blocked_update_keeps_a_restart_and_blames_only_a_failure(void **state)
{
	struct machine_fixture *fixture = *state;
	const Log__ProjectItem web = LOG_PROJECT_ITEM(.name = BYTES("shop_web"),
	                                              .value = BYTES(
							      "it needs migrate, which has failed or was stopped"));
	ups(fixture, WEB("1"));
	advances(fixture);
	ups(fixture, WEB("2"));
	controls(fixture, PROJECT_RESTART);
	changes(fixture, NULL,
	        LOG_PROJECT_CHANGE(.action = PROJECT_ADVANCE, .expected = entry_of(fixture), .items = LOG_ONE(&web),
	                           .n_items = 1));
	assert_tells(fixture, "SELECT kind, version FROM rollout", "restart|1");
	assert_tells(fixture, "SELECT service FROM project_service WHERE reason LIKE '%has failed%'", "web");
	ups(fixture, MIGRATE);
	advances(fixture);
	assert_tells(fixture, "SELECT service FROM project_service WHERE reason LIKE '%started again%'", "web");
}

static void revert_skips_a_revision_that_has_kept_crashing(void **state)
{
	struct machine_fixture *fixture = *state;
	Log__Entry complete = ENTRY_ROLLOUT(.job = 1, .action = ROLLOUT_COMPLETE);
	has_nodes(fixture);
	for (int i = 0; i < 3; i++) {
		ups(fixture, i == 0 ? WEB("1") : WEB("2"));
		advances(fixture);
		complete.rollout->revision = machine_job(fixture->machine, 1)->rollout.revision;
		machine_fixture_apply(fixture, &complete);
	}
	assert_tells(fixture, "SELECT rolled_out FROM project_revision", "1,1");
	for (uint64_t id = 1; id <= 2; id++) {
		places(fixture, 1, 0, NODE_A);
		exits(fixture, id, 1);
	}
	ups(fixture, WEB("3"));
	controls(fixture, PROJECT_REVERT);
	assert_tells(fixture, "SELECT target FROM project_service", "1");
}

static void reverts_beside_a_crashing_service(struct machine_fixture *fixture)
{
	static const char *const releases[] = {WEB("1"), WEB("2") DB, WEB("3") DB, WEB("4") DB};
	Log__Entry complete = ENTRY_ROLLOUT(.job = 1, .action = ROLLOUT_COMPLETE);
	has_nodes(fixture);
	for (uint64_t i = 0; i < 4; i++) {
		ups(fixture, releases[i]);
		advances(fixture);
		complete.rollout->revision = machine_job(fixture->machine, 1)->rollout.revision;
		machine_fixture_apply(fixture, &complete);
		for (uint64_t id = 1; id <= 2 && i == 1; id++) {
			places(fixture, 2, 0, NODE_A);
			exits(fixture, id, 1);
		}
	}
	controls(fixture, PROJECT_REVERT);
}

static void revert_overlooks_only_the_crashes_that_it_would_not_change(void **state)
{
	struct machine_fixture *fixture = *state;
	reverts_beside_a_crashing_service(fixture);
	assert_tells(fixture, "SELECT target FROM project_service WHERE service = 'web'", "3");
	ups(fixture, WEB("5") JOB("db", "type = service exec = [\"repaired\"]"));
	controls(fixture, PROJECT_DOWN);
	controls(fixture, PROJECT_REVERT);
	assert_non_null(strstr(buffer_string(&fixture->text), "revision 3, because version 1 of db keeps crashing"));
	assert_tells(fixture, "SELECT target FROM project_service WHERE service = 'web'", "1");
}

static void ten_revisions_are_kept(void **state)
{
	struct machine_fixture *fixture = *state;
	char source[256];
	for (int i = 1; i <= 12; i++) {
		snprintf(source, sizeof source, "%s" WEB("%d"), i == 12 ? DB : "", i);
		ups(fixture, source);
	}
	advances(fixture);
	assert_tells(fixture, "SELECT min(revision), max(revision) FROM project_revision", "3|12");
	assert_int_equal(changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = PROJECT_REVERT, .revert_to = 2)),
	                 ERR_NOT_FOUND);
	asks(fixture, &ENTRY_JOB_CONTROL(.action = JOB_ACTION_PRUNE, .job_name = BYTES("shop_web"), .task = 9));
	assert_int_equal(changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = PROJECT_REVERT, .revert_to = 3)),
	                 ERR_CONFLICT);
	assert_int_equal(changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = PROJECT_REVERT, .revert_to = 4)), 0);
	advances(fixture);
	assert_tells(fixture, RUNNING, "shop_web|4|1");
}

static void jobs_of_an_earlier_release_are_adopted(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_PROJECTS - 1;
	runs(fixture, JOB("former", "exec = [\"x\"]")
	                      MIGRATE JOB("web", "type = service exec = [\"x\"] needs = \"shop_migrate\""));
	assert_tells(fixture, "SELECT count(*) FROM project_service", "0");
	fixture->version = 0;
	controls(fixture, PROJECT_DOWN);
	assert_tells(fixture, "SELECT action, value ->> 'service' FROM project_revision, json_each(services)",
	             "adopt|migrate,adopt|web");
	assert_tells(fixture, STEPS, "former|remove,migrate|remove,web|remove");
}

static bool warns(struct machine_fixture *fixture, const char *part)
{
	return strstr(buffer_string(&fixture->text), part) != NULL;
}

#define ROUTED(path) "type = service exec = [\"x\"] ports = [\"p\"] route = {path: \"" path "\", port: \"p\"}"

static void up_warns_of_the_routes_that_it_will_duplicate(void **state)
{
	struct machine_fixture *fixture = *state;
	ups(fixture, JOB("web", ROUTED("/web")));
	assert_false(warns(fixture, "warning"));
	advances(fixture);
	runs(fixture, "job other { " ROUTED("/other") " }");
	ups(fixture, JOB("web", ROUTED("/other")));
	assert_true(
		warns(fixture, "the route /other of job other is not served, because the older job shop_web has it"));
	changes(fixture, JOB("db", ROUTED("/web")), LOG_PROJECT_CHANGE(NAMES(remove, "web")));
	assert_false(warns(fixture, "warning"));
	ups(fixture, JOB("a", ROUTED("/a")) JOB("b", ROUTED("//A")));
	assert_true(warns(fixture, "the route /a of job shop_b is also that of shop_a"));
}

static void start_gives_a_route_its_earlier_place(void **state)
{
	static const char served[] = "SELECT (" INGRESS_TABLE_SQL ") ->> '$.routes[0][3]'";
	struct machine_fixture *fixture = *state;
	ups(fixture, JOB("web", ROUTED("/web")));
	advances(fixture);
	runs(fixture, "job other { " ROUTED("/web") " }");
	for (int round = 0; round < 2; round++) {
		controls(fixture, PROJECT_STOP);
		advances(fixture);
		assert_tells(fixture, served, "other");
		controls(fixture, PROJECT_START);
		assert_true(warns(fixture, "the older job shop_web has it"));
		advances(fixture);
		assert_tells(fixture, served, "shop_web");
	}
	ups(fixture, JOB("web", ROUTED("/web")));
	assert_true(warns(fixture, "the older job shop_web has it"));
	controls(fixture, PROJECT_DOWN);
	advances(fixture);
	ups(fixture, JOB("web", ROUTED("/web")));
	advances(fixture);
	assert_tells(fixture, served, "other");
}

static void a_strict_project_reverts_to_no_route_of_another_job(void **state)
{
	struct machine_fixture *fixture = *state;
	const Log__ProjectChange revert = LOG_PROJECT_CHANGE(.action = PROJECT_REVERT, .revert_to = 1);
	ups(fixture, JOB("web", ROUTED("/web")));
	assert_int_equal(changes(fixture, JOB("web", ROUTED("/test")), LOG_PROJECT_CHANGE(.strict = true)), 0);
	advances(fixture);
	runs(fixture, "job other { " ROUTED("/web") " }");
	assert_int_equal(changes(fixture, NULL, revert), ERR_CONFLICT);
	ups(fixture, JOB("web", ROUTED("/test")));
	assert_int_equal(changes(fixture, NULL, revert), 0);
}

static void a_revert_names_the_volume_that_it_leaves(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	ups(fixture, DB);
	ups(fixture, JOB("db", "type = service exec = [\"db\"] volumes = {rows: \"data\"}"));
	advances(fixture);
	places(fixture, 1, 0, NODE_A);
	begins(fixture, 1);
	assert_int_equal(changes(fixture, NULL, LOG_PROJECT_CHANGE(.action = PROJECT_REVERT, .revert_to = 1)), 0);
	assert_true(warns(fixture, "shop_db leaves its volume rows behind"));
}

#define IN(networks) "type = service exec = [\"x\"] network = " networks

static void a_name_that_another_network_hides_is_warned_of(void **state)
{
	static const char warning[] =
		"for job shop_web, the name my_db leads to job other in the network back; for job "
		"shop_db, it must use my_db.front";
	struct machine_fixture *fixture = *state;
	ups(fixture, JOB("db", IN("{front: [\"my_db\"]}")) JOB("web", IN("[\"front\", \"back\"]")));
	assert_false(warns(fixture, "warning"));
	advances(fixture);
	runs(fixture, "job apart { " IN("{apart: [\"my-db\"]}") " }");
	assert_false(warns(fixture, "warning"));
	runs(fixture, "job other { " IN("\"back\" aliases = [\"My-DB\"]") " }");
	assert_true(warns(fixture, warning));
	ups(fixture, JOB("web", IN("[\"back\", \"front\"]")));
	assert_true(warns(fixture, warning));
	ups(fixture, JOB("db", IN("[\"back\", \"front\"] aliases = [\"my_db\"]")));
	assert_false(warns(fixture, "warning"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(a_refused_command_changes_nothing),
		MACHINE_TEST(a_job_changes_only_with_its_step),
		MACHINE_TEST(a_step_does_not_undo_a_later_job_run),
		MACHINE_TEST(start_keeps_a_scaled_count_and_up_does_not),
		MACHINE_TEST(a_batch_job_runs_again_only_with_a_change),
		MACHINE_TEST(a_secret_is_unchanged_only_if_its_envelope_still_is),
		MACHINE_TEST(a_variable_of_an_earlier_release_is_not_replaced_under_its_version),
		MACHINE_TEST(start_takes_dependencies_along_and_down_does_not),
		MACHINE_TEST(start_reports_a_service_that_has_never_started),
		MACHINE_TEST(what_a_run_starts_is_no_revision),
		MACHINE_TEST(revert_skips_a_revision_with_the_same_versions),
		MACHINE_TEST(a_blocked_update_keeps_a_restart_and_blames_only_a_failure),
		MACHINE_TEST(up_warns_of_the_routes_that_it_will_duplicate),
		MACHINE_TEST(start_gives_a_route_its_earlier_place),
		MACHINE_TEST(a_name_that_another_network_hides_is_warned_of),
		MACHINE_TEST(revert_skips_a_revision_that_has_kept_crashing),
		MACHINE_TEST(revert_overlooks_only_the_crashes_that_it_would_not_change),
		MACHINE_TEST(a_strict_project_reverts_to_no_route_of_another_job),
		MACHINE_TEST(a_revert_names_the_volume_that_it_leaves),
		MACHINE_TEST(ten_revisions_are_kept),
		MACHINE_TEST(jobs_of_an_earlier_release_are_adopted),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
