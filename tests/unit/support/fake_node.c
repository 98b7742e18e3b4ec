#include "fake_node.h"

#include "base/arena.h"
#include "client/login.h"
#include "net/tls.h"
#include "wire/crypto/token.h"
#include "wire/message.h"
#include "wire/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define SECRET "the secret of the user who runs this test"

static char home[] = "/tmp/clusterd-test-XXXXXX";
static char directory[sizeof home + 20], secret_path[sizeof directory + 20];
static pid_t home_owner;

static void remove_home(void)
{
	if (getpid() != home_owner)
		return;
	unlink(secret_path);
	rmdir(directory);
	rmdir(home);
}

/* A client without a token authenticates on loopback with its user's own secret, so the test gets one. */
static void create_home(void)
{
	home_owner = getpid();
	assert_non_null(mkdtemp(home));
	atexit(remove_home);
	snprintf(directory, sizeof directory, "%s/clusterd", home);
	snprintf(secret_path, sizeof secret_path, "%s/secret", directory);
	assert_int_equal(mkdir(directory, 0700), 0);
	int file = open(secret_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_int_equal(write(file, SECRET, strlen(SECRET)), strlen(SECRET));
	close(file);
	setenv("XDG_CONFIG_HOME", home, 1);
}

static bool find_key(void *context, struct slice identity, unsigned char ret_key[TLS_KEY_SIZE])
{
	char token[SECRET_TOKEN_SIZE];
	struct token_key key;
	(void)identity;
	login_own_token(token);
	token_derive(slice_of(token), &key);
	memcpy(ret_key, key.key, TLS_KEY_SIZE);
	return !((const struct fake *)context)->knows_no_token;
}

void fake_start(struct fake *fake, enum manner manner)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t size = sizeof address;
	if (home_owner == 0)
		create_home();
	*fake = (struct fake){.manner = manner, .descriptor = -1};
	fake->config = (struct connection_config){.side = CONNECTION_SERVER,
	                                          .version_low = PROTOCOL_VERSION,
	                                          .version_high = PROTOCOL_VERSION,
	                                          .cluster_id = "c",
	                                          .name = "fake"};
	fake->listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(fake->listener, (struct sockaddr *)&address, size), 0);
	assert_int_equal(listen(fake->listener, 16), 0);
	assert_int_equal(getsockname(fake->listener, (struct sockaddr *)&address, &size), 0);
	snprintf(fake->address, sizeof fake->address, "127.0.0.1:%u", ntohs(address.sin_port));
}

static void fake_hang_up(struct fake *fake)
{
	if (fake->descriptor >= 0)
		close(fake->descriptor);
	fake->descriptor = -1;
	connection_destroy(fake->connection);
	fake->connection = NULL;
	tls_destroy(fake->tls);
	fake->tls = NULL;
	buffer_finish(&fake->input);
}

void fake_stop(struct fake *fake)
{
	fake_hang_up(fake);
	if (fake->listener > 0)
		close(fake->listener);
	fake->listener = -1;
}

static void fake_send(struct fake *fake, const void *data, size_t size)
{
	struct outbox out;
	outbox_init(&out);
	outbox_append(&out, data, size);
	while (tls_has_output(fake->tls, &out))
		assert_true(outbox_write(tls_output(fake->tls, &out), fake->descriptor, true) > 0);
	outbox_finish(&out);
}

void fake_say(struct fake *fake, enum frame_type type, uint32_t stream, const ProtobufCMessage *message)
{
	struct buffer out = BUFFER_EMPTY;
	assert_int_equal(message_frame(&out, type, stream, message, slice_of(fake->payload != NULL ? fake->payload : "")), 0);
	fake_send(fake, out.data, out.size);
	buffer_finish(&out);
}

void fake_respond(struct fake *fake, uint32_t stream, Clusterd__Wire__Response *response, int code)
{
	Clusterd__Wire__Error refusal = CLUSTERD__WIRE__ERROR__INIT;
	if (code != 0) {
		refusal.code = code;
		refusal.text = (char *)(uintptr_t) "no, it said";
		refusal.retry_after_ms = 1;
		response->error = &refusal;
	}
	fake_say(fake, FRAME_RESPONSE, stream, &response->base);
}

static void fake_answer_put(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Written written = CLUSTERD__WIRE__WRITTEN__INIT;
	fake->asked++;
	fake->session = request->session;
	fake->sequence = request->sequence;
	snprintf(fake->key, sizeof fake->key, "%s", request->put->key);
	written.version = 4711;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_WRITTEN;
	response.written = &written;
	if (fake->manner == CLOSES_ONCE_ASKED && fake->asked == 1)
		fake_hang_up(fake);
	else if (fake->manner == LEADS_NOT)
		fake_respond(fake, stream, &response, ERR_NOT_LEADER);
	else if ((fake->manner == IS_BUSY && fake->asked <= 3) || (fake->manner == IS_BUSY_ONCE && fake->asked == 1))
		fake_respond(fake, stream, &response, ERR_BUSY);
	else if (fake->manner == IS_BUSY_ONCE)
		return;
	else if (fake->manner == FORGETS_SESSIONS && request->session == 1)
		fake_respond(fake, stream, &response, ERR_EXPIRED);
	else if (fake->manner == ANSWERS_ELSE)
		fake_respond(fake, stream, &(Clusterd__Wire__Response)CLUSTERD__WIRE__RESPONSE__INIT, 0);
	else
		fake_respond(fake, stream, &response, 0);
}

static void fake_take(struct fake *fake, const struct frame *frame)
{
	struct arena arena = {0};
	struct buffer out = BUFFER_EMPTY;
	ProtobufCMessage *message;
	struct error failure;
	fake->frames[frame->type]++;
	if (frame->type != FRAME_REQUEST || fake->manner == IS_MUTE)
		return;
	assert_int_equal(connection_unpack(fake->connection, frame, &arena, &out, &message, &failure), 0);
	const Clusterd__Wire__Request *request = (const Clusterd__Wire__Request *)message;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Opened opened = CLUSTERD__WIRE__OPENED__INIT;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_STATUS && request->status->seen == PROBE_SEEN) {
		const char *payload = fake->payload;
		fake->probes++;
		fake->payload = fake->unavailable ? "{\"" PROBE_UNAVAILABLE "\":\"it is cut off\"}" : "{}";
		fake_respond(fake, frame->stream, &response, 0);
		fake->payload = payload;
	} else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION) {
		opened.session = (uint64_t)++fake->sessions;
		opened.time_to_live_ms = 60000;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_OPENED;
		response.opened = &opened;
		fake_respond(fake, frame->stream, &response, 0);
	} else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_PUT) {
		fake_answer_put(fake, frame->stream, request);
	} else if (fake->take != NULL) {
		fake->take(fake, frame->stream, request);
	} else if (request->body_case != CLUSTERD__WIRE__REQUEST__BODY_CLOSE_SESSION) {
		fake_respond(fake, frame->stream, &response, 0);
	}
	arena_finish(&arena);
	buffer_finish(&out);
}

static void fake_accept(struct fake *fake)
{
	int descriptor = accept4(fake->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (descriptor < 0)
		return;
	fake_hang_up(fake);
	fake->descriptor = descriptor;
	fake->connection = connection_create(&fake->config);
	if (fake->manner != SAYS_GARBAGE)
		fake->tls = tls_server_create(find_key, fake);
	if (fake->manner == SAYS_GARBAGE)
		fake_send(fake, "SSH-2.0-OpenSSH_9.2p1 Debian-2+deb12u3\r\n", 41);
	if (fake->manner == CLOSES)
		fake_hang_up(fake);
}

void fake_turn(struct fake *fake)
{
	struct buffer out = BUFFER_EMPTY;
	if (fake->listener <= 0)
		return;
	fake_accept(fake);
	if (fake->descriptor < 0 || fake->manner == IS_SILENT)
		return;
	static char bytes[65536];
	ssize_t got = recv(fake->descriptor, bytes, fake->takes != 0 ? fake->takes : sizeof bytes, 0);
	if (got == 0 || (got < 0 && errno != EAGAIN)) {
		fake_hang_up(fake);
		return;
	}
	if (got > 0 && fake->tls != NULL) {
		int code = tls_receive(fake->tls, (struct slice){bytes, (size_t)got}, &fake->input, &(struct error){0});
		if (!tls_is_established(fake->tls) || code == 0)
			fake_send(fake, "", 0); /* It sends its part of the handshake, or an alert. */
		if (code != 0) {
			fake_hang_up(fake);
			return;
		}
	}
	enum connection_event event = CONNECTION_OPENED;
	while (fake->connection != NULL && event != CONNECTION_MORE && fake->manner != SAYS_GARBAGE) {
		struct frame frame;
		size_t size = 0;
		struct error failure = {0};
		event = connection_next(fake->connection, buffer_slice(&fake->input), &out, &size, &frame, &failure);
		fake_send(fake, out.data, out.size);
		buffer_clear(&out);
		fake->welcomed += event == CONNECTION_OPENED;
		if (event == CONNECTION_OPENED && fake->manner == GARBLES)
			fake_send(fake, "\1\2\3\4\5\6\7\10\11\12\13\14\15\16\17\20\21\22\23\24\25\26\27\30", 24);
		if (event == CONNECTION_FRAME)
			fake_take(fake, &frame);
		if (fake->connection != NULL)
			buffer_consume(&fake->input, size);
	}
	buffer_finish(&out);
}
