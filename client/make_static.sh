#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Makes libkvclient.a: one object in which only the public functions are global, so that names such as buf_append cannot
# clash with a program's.
#
# usage: make_static.sh OUTPUT OBJCOPY AR COMPILER ARGUMENT...      (the arguments name what to link)
set -eu
output=$1 objcopy=$2 ar=$3
shift 3
object=${output%.a}.o
"$@" -r -nostdlib -o "$object"
"$objcopy" --localize-hidden "$object"
rm -f "$output"
"$ar" crsD "$output" "$object"
rm "$object"
