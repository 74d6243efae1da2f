# The C++ client library for programs that are built with CMake:
#
#   add_subdirectory(path/to/quorum/client quorum_client)
#   target_link_libraries(my_program quorum_client)
#
# The library needs gRPC, Protocol Buffers, abseil, glog and OpenSSL. On Debian 12 these are the
# packages libgrpc++-dev protobuf-compiler-grpc libabsl-dev libgoogle-glog-dev libssl-dev. The other
# programs of this repository are built with Bazel, from the same sources.
cmake_minimum_required(VERSION 4.4)
project(quorum_client CXX)
# No source uses modules, and CMake would not join sources that it scans for them.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(PkgConfig REQUIRED)
find_package(Protobuf REQUIRED)
find_package(absl REQUIRED)
find_package(glog REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(Threads REQUIRED)
pkg_check_modules(GRPC REQUIRED IMPORTED_TARGET grpc++)
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)

get_filename_component(QUORUM_ROOT ${CMAKE_CURRENT_SOURCE_DIR} DIRECTORY)
set(SCHEMAS ${QUORUM_ROOT}/proto)
# No package has the C++ code of google/rpc, so it is compiled from the copy in proto.
file(GLOB PROTOS RELATIVE ${SCHEMAS} ${SCHEMAS}/quorum/v1/*.proto ${SCHEMAS}/google/rpc/*.proto)
# The client library does not call the services of these schemas.
list(FILTER PROTOS EXCLUDE REGEX "/(node|observer|turn|voter)\\.proto$")

set(GENERATED ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${GENERATED})
foreach(proto ${PROTOS})
  string(REPLACE ".proto" "" name ${proto})
  set(outputs ${GENERATED}/${name}.pb.cc ${GENERATED}/${name}.pb.h)
  set(command ${Protobuf_PROTOC_EXECUTABLE} -I ${SCHEMAS} --cpp_out=${GENERATED})
  file(STRINGS ${SCHEMAS}/${proto} services REGEX "^service ")
  if(services)
    list(APPEND outputs ${GENERATED}/${name}.grpc.pb.cc ${GENERATED}/${name}.grpc.pb.h)
    list(APPEND command --grpc_out=${GENERATED} --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN})
  endif()
  add_custom_command(OUTPUT ${outputs} COMMAND ${command} ${proto} DEPENDS ${SCHEMAS}/${proto})
  list(APPEND STUBS ${outputs})
endforeach()

file(GLOB SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/cpp/*/*.cc)
set(BASE ${QUORUM_ROOT}/base)
file(GLOB TLS CONFIGURE_DEPENDS ${BASE}/tls/*.cc)
add_library(quorum_client ${SOURCES} ${TLS} ${BASE}/digest.cc ${BASE}/ids.cc ${BASE}/system_clock.cc
  ${BASE}/grpc_version/channel_credentials.cc ${BASE}/text/byte_source.cc
  ${BASE}/text/line_reader.cc ${BASE}/text/shown.cc ${STUBS})
target_compile_features(quorum_client PUBLIC cxx_std_23)
target_include_directories(quorum_client PUBLIC ${QUORUM_ROOT} ${GENERATED})
target_link_libraries(quorum_client PUBLIC PkgConfig::GRPC protobuf::libprotobuf absl::base
  absl::strings absl::str_format absl::status absl::statusor absl::time glog::glog OpenSSL::Crypto Threads::Threads)
# Without precompiled headers, the compiler spends most of its time on these.
target_precompile_headers(quorum_client PRIVATE <functional> <map> <string> <variant> <vector>
  <absl/strings/str_cat.h> <glog/logging.h> <google/protobuf/reflection_ops.h>
  <google/protobuf/wire_format.h> <grpcpp/grpcpp.h>)
# Sources that are compiled together instantiate their templates only once. Generated sources stay
# apart, because protoc gives their local variables the same names.
if(NOT DEFINED CMAKE_UNITY_BUILD)
  set_target_properties(quorum_client PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 12)
endif()
set_source_files_properties(${STUBS} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
