/* See personal_input.h. */
#include "wire/personal_input.h"

#include "records/bytes.h"
#include "wire/message.h"

static bool has_zero(ProtobufCBinaryData bytes)
{
	return bytes.len > 0 && memchr(bytes.data, 0, bytes.len) != NULL;
}

static bool is_list(ProtobufCBinaryData list)
{
	return list.len == 0 || list.data[list.len - 1] == 0;
}

int personal_input_unpack(struct slice packed, struct arena *arena, Clusterd__Wire__PersonalInput **ret_input,
                          struct error *error)
{
	ProtobufCMessage *message = NULL;
	if (packed.size > PERSONAL_INPUT_MAX)
		return error_set(
			error, ERR_LIMIT,
			"the script, arguments and variables of a personal job can have at most %u MiB together",
			PERSONAL_INPUT_MAX >> 20);
	if (message_unpack(&clusterd__wire__personal_input__descriptor, packed, arena, &message, NULL) != 0)
		return error_set(error, ERR_INVALID, "the input of the personal job is malformed");
	Clusterd__Wire__PersonalInput *input = (Clusterd__Wire__PersonalInput *)message;
	if (input->directory.len == 0 || input->directory.data[0] != '/' || has_zero(input->directory))
		return error_set(error, ERR_INVALID, "the directory of a personal job must be an absolute path");
	if (input->script.len == 0 && (input->words.len == 0 || input->words.data[0] == 0))
		return error_set(error, ERR_INVALID, "a personal job needs a script or a command");
	if (!is_list(input->words) || !is_list(input->variables) || has_zero(input->output) ||
	    has_zero(input->errors) || input->umask > 0777)
		return error_set(error, ERR_INVALID, "the input of the personal job is malformed");
	*ret_input = input;
	return 0;
}

int personal_input_open(const struct secret *secret, struct slice name, struct slice envelope, struct arena *arena,
                        Clusterd__Wire__PersonalInput **ret_input, struct error *error)
{
	struct buffer packed = BUFFER_EMPTY;
	int code = envelope_open(secret, PERSONAL_INPUT_PURPOSE, name, envelope, &packed, error);
	code = code != 0 ? code : personal_input_unpack(buffer_slice(&packed), arena, ret_input, error);
	buffer_finish(&packed);
	return code;
}
