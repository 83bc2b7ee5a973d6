# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'backoff.c',
  'digest.c',
  'objstore.c',
  'objstore_file.c',
  'objstore_s3.c',
  's3_credentials.c',
  's3_http.c',
  's3_process.c',
  's3_profile.c',
  's3_sign.c',
  's3_xml.c',
)
# libcurl is loaded when S3 is first used, so only its headers are needed here.
objstore_deps = [expat_dep, dl_dep, curl_dep.partial_dependency(compile_args: true)]
