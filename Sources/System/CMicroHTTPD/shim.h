#ifndef HEATSWEEP_MICROHTTPD_SHIM_H
#define HEATSWEEP_MICROHTTPD_SHIM_H

#include <microhttpd.h>

// Swift cannot call variadic functions, so these wrap them.

// Starts a daemon without a thread or a listening socket. Only `on_connection` receives the context.
static inline struct MHD_Daemon *heatsweep_mhd_start(
    size_t max_bytes_per_connection, void *context, MHD_NotifyConnectionCallback on_connection,
    void *(*on_target)(void *, const char *, struct MHD_Connection *), MHD_AccessHandlerCallback on_request) {
  return MHD_start_daemon(
      MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, on_request, NULL,
      MHD_OPTION_CONNECTION_MEMORY_LIMIT, max_bytes_per_connection, MHD_OPTION_NOTIFY_CONNECTION, on_connection,
      context, MHD_OPTION_URI_LOG_CALLBACK, on_target, NULL, MHD_OPTION_END);
}

static inline int heatsweep_mhd_epoll_descriptor(struct MHD_Daemon *daemon) {
  return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

static inline int heatsweep_mhd_socket(struct MHD_Connection *connection) {
  return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

static inline void *heatsweep_mhd_socket_context(struct MHD_Connection *connection) {
  return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

// Ends the response by closing the connection, so that a stream needs no chunks.
static inline void heatsweep_mhd_close_after(struct MHD_Response *response) {
  MHD_set_response_options(response, MHD_RF_HTTP_VERSION_1_0_ONLY, MHD_RO_END);
}

#endif
