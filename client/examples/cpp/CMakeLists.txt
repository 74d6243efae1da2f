cmake_minimum_required(VERSION 3.22)
project(controller CXX)

add_subdirectory(../.. quorum_client)
add_executable(controller controller.cc)
target_link_libraries(controller quorum_client)
add_executable(member member.cc)
target_link_libraries(member quorum_client)
