"""The messages of `quorum.v1`, in a pool of their own (see generate.py)."""

from importlib import resources

from google.protobuf import (
    any_pb2,
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    message_factory,
    timestamp_pb2,
)
from google.protobuf.descriptor import Descriptor
from google.protobuf.internal.enum_type_wrapper import EnumTypeWrapper
from google.rpc import error_details_pb2, status_pb2

_POOL = descriptor_pool.DescriptorPool()
for _module in (any_pb2, duration_pb2, timestamp_pb2, error_details_pb2, status_pb2):
    _POOL.AddSerializedFile(_module.DESCRIPTOR.serialized_pb)
_SCHEMAS = resources.files(__name__).joinpath("schemas.binpb").read_bytes()
for _file in descriptor_pb2.FileDescriptorSet.FromString(_SCHEMAS).file:
    _POOL.AddSerializedFile(_file.SerializeToString())


def load(path: str) -> dict[str, object]:
    """Returns the names that protoc would define for a schema."""
    file = _POOL.FindFileByName(path)
    names: dict[str, object] = {"DESCRIPTOR": file}
    for name, message in file.message_types_by_name.items():
        names[name] = _class_of(message)
    for name, enum in file.enum_types_by_name.items():
        names[name] = EnumTypeWrapper(enum)
        names.update((value.name, value.number) for value in enum.values)
    return names


def _class_of(message: Descriptor) -> type:
    made = message_factory.GetMessageClass(message)
    for name, nested in message.nested_types_by_name.items():
        setattr(made, name, _class_of(nested))
    return made
