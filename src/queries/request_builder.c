/* See request_builder.h. */
#include "queries/request_builder.h"

#include <assert.h>
#include <string.h>

/* Gives a message that began as zeros what its generated initializer would have: a descriptor and empty strings. */
static void complete(ProtobufCMessage *message, const ProtobufCMessageDescriptor *descriptor)
{
	message->descriptor = descriptor;
	for (unsigned i = 0; i < descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
		const char **text = (void *)((char *)message + field->offset);
		if (field->type == PROTOBUF_C_TYPE_STRING && field->label != PROTOBUF_C_LABEL_REPEATED &&
		    (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 && *text == NULL)
			*text = field->default_value;
	}
}

Clusterd__Wire__Request *request_complete(Clusterd__Wire__Request *request, const char *member)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(
		&clusterd__wire__request__descriptor, strcmp(member, "register_") == 0 ? "register" : member);
	assert(field != NULL && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0);
	complete(&request->base, &clusterd__wire__request__descriptor);
	complete(*(ProtobufCMessage **)(void *)((char *)request + field->offset), field->descriptor);
	request->body_case = field->id;
	return request;
}

Clusterd__Wire__Request *request_split_words(Clusterd__Wire__Request *request)
{
	request->query->sql = *request->query->parameters++;
	request->query->n_parameters--;
	return request;
}
