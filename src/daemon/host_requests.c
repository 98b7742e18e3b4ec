/* The parts of the daemon that serve requests themselves, by enum host_service. wire/request_table.h says which request
 * goes to which. */
#include "daemon/host_internal.h"
#include "executor/calls/kept_directories.h"

void host_serve_files(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                      struct slice payload)
{
	struct host *host = context;
	programs_request(host->programs, connection, stream, request, payload);
}

void host_serve_logs(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                     struct slice payload)
{
	struct host *host = context;
	(void)payload;
	int code = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_READ_USAGE
	                   ? usage_service_request(host->usage, connection, stream, request->read_usage)
	                   : log_service_request(host->logs, connection, stream, request->read_logs);
	if (code != 0)
		host_refuse_busy(host, connection, stream);
}

void host_serve_doctor(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                       struct slice payload)
{
	struct host *host = context;
	(void)payload;
	if (doctor_request(host->doctor, connection, stream, request->diagnose) != 0)
		host_refuse_busy(host, connection, stream);
}

void host_serve_login(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                      struct slice payload)
{
	struct host *host = context;
	(void)payload;
	host_ask_http(host, connection, stream, request);
}

void host_serve_extensions(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                           struct slice payload)
{
	struct host *host = context;
	extensions_request(host->extensions, connection, stream, request->call_service, payload);
}

void host_serve_exec(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                     struct slice payload)
{
	struct host *host = context;
	guests_request(host->guests, connection, stream, request, payload);
}

void host_serve_volumes(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                        struct slice payload)
{
	struct host *host = context;
	const struct kept_directories *kept = step_logs_kept_directories(executor_logs(host->executor));
	if (volume_service_request(host->volumes, kept, connection, stream, request, payload) != 0)
		host_refuse_busy(host, connection, stream);
}

void host_serve_output(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                       struct slice payload)
{
	struct host *host = context;
	if (desk_ask(host->desk, connection, stream, request, payload) != 0)
		host_refuse_busy(host, connection, stream);
}
