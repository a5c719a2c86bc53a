#ifndef HEATSWEEP_CURL_SHIM_H
#define HEATSWEEP_CURL_SHIM_H

#include <curl/curl.h>

// Swift cannot call variadic functions, so there is one function per type of option.

static inline CURLcode heatsweep_curl_set_number(CURL *handle, CURLoption option, long number) {
  return curl_easy_setopt(handle, option, number);
}

// The text is copied.
static inline CURLcode heatsweep_curl_set_text(CURL *handle, CURLoption option, const char *text) {
  return curl_easy_setopt(handle, option, text);
}

// The token is copied.
static inline CURLcode heatsweep_curl_set_bearer_token(CURL *handle, const char *token) {
  curl_easy_setopt(handle, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
  return curl_easy_setopt(handle, CURLOPT_XOAUTH2_BEARER, token);
}

static inline CURLcode heatsweep_curl_set_output(CURL *handle, FILE *file) {
  return curl_easy_setopt(handle, CURLOPT_WRITEDATA, file);
}

static inline CURLcode heatsweep_curl_set_progress(CURL *handle, curl_xferinfo_callback callback, void *context) {
  curl_easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(handle, CURLOPT_XFERINFODATA, context);
  return curl_easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, callback);
}

static inline CURLcode heatsweep_curl_set_header_reader(CURL *handle, curl_write_callback callback, void *context) {
  curl_easy_setopt(handle, CURLOPT_HEADERDATA, context);
  return curl_easy_setopt(handle, CURLOPT_HEADERFUNCTION, callback);
}

// In seconds, also if the header has a date; 0 without the header.
static inline long heatsweep_curl_get_retry_after(CURL *handle) {
  curl_off_t seconds = 0;
  curl_easy_getinfo(handle, CURLINFO_RETRY_AFTER, &seconds);
  return seconds;
}

static inline long heatsweep_curl_get_number(CURL *handle, CURLINFO info) {
  long number = 0;
  curl_easy_getinfo(handle, info, &number);
  return number;
}

// The text belongs to the handle, and may be null.
static inline const char *heatsweep_curl_get_text(CURL *handle, CURLINFO info) {
  char *text = NULL;
  curl_easy_getinfo(handle, info, &text);
  return text;
}

#endif
