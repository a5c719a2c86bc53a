import CCurl
import Foundation

/// The reason why a download failed, such as `Couldn't resolve host name`.
package struct DownloadError: Error, CustomStringConvertible, Equatable {
  package let description: String

  /// The HTTP status of the server's answer; 0 if there was none.
  package var status = 0

  /// Whether the server asks for a login, or denies access.
  package var isRefusal: Bool { [401, 403].contains(status) }

  /// Whether the server has had too many requests.
  package var isRateLimit: Bool { status == 429 }

  /// Whether the server is busy or has failed, or the transfer has broken off. A machine without a connection is not
  /// kept waiting.
  package var isTemporary: Bool { isRateLimit || [200, 408].contains(status) || (500..<600).contains(status) }

  /// The seconds after which the server asks to be tried again; 0 if it does not say.
  package var retryAfter = 0
}

/// Downloads a file with libcurl, which follows redirects and uses the proxy that the environment names.
///
/// Connections that do not answer or stall end after half a minute.
package final class FileDownload {
  /// The files in which Debian, Red Hat, SUSE and Alpine keep their trusted certificates.
  private static let certificateFiles = [
    "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
  ]

  /// The seconds before each repetition, as in `huggingface_hub`.
  private static let retryDelays = [1, 2, 4, 8, 8]

  /// The longest delay in seconds that a server may ask for. The rate limits of the Hub last five minutes.
  private static let maxRetryDelay = 600

  /// A bearer token, which is sent only if the server refuses or limits requests without it. libcurl keeps it from the
  /// other hosts to which a request is redirected.
  package var token: String?

  /// Called before each repetition, with the error and the seconds of the delay.
  package var willRetry: (DownloadError, _ seconds: Int) -> Void = { _, _ in }

  /// The seconds until the rate limit of the latest answer ends, if it is used up.
  private var rateLimitReset: Int?

  private let source: String
  private let reportProgress: (_ bytes: Int) -> Void

  /// - Parameter reportProgress: called with the size of the part that has been received.
  package init(from source: String, reportProgress: @escaping (_ bytes: Int) -> Void = { _ in }) {
    self.source = source
    self.reportProgress = reportProgress
  }

  /// Downloads the file. If an error is thrown, there is no file at `target`.
  package func write(to target: URL) throws(DownloadError) {
    var sentToken: String?
    var delays = Self.retryDelays[...]
    while true {
      do throws(DownloadError) {
        return try write(to: target, token: sentToken)
      } catch {
        if error.isRefusal || error.isRateLimit, sentToken != token {
          sentToken = token
          continue
        }
        guard error.isTemporary, error.retryAfter <= Self.maxRetryDelay, let delay = delays.popFirst() else {
          throw error
        }
        // The server's time is rounded down.
        let seconds = error.retryAfter > 0 ? error.retryAfter + 1 : delay
        willRetry(error, seconds)
        sleep(UInt32(seconds))
      }
    }
  }

  private func write(to target: URL, token: String?) throws(DownloadError) {
    guard let handle = curl_easy_init() else { throw DownloadError(description: "libcurl cannot be initialized") }
    defer { curl_easy_cleanup(handle) }
    // `e` keeps the file from child processes.
    guard let file = fopen(target.path, "we") else {
      throw DownloadError(description: "\(target.path): \(String(cString: strerror(errno)))")
    }
    rateLimitReset = nil
    configure(handle)
    if let token { heatsweep_curl_set_bearer_token(handle, token) }
    heatsweep_curl_set_output(handle, file)
    var code = withExtendedLifetime(self) { curl_easy_perform(handle) }
    if fclose(file) != 0, code == CURLE_OK { code = CURLE_WRITE_ERROR }
    guard code != CURLE_OK else { return }
    unlink(target.path)
    // A full disk is no fault of the server.
    let status = code == CURLE_WRITE_ERROR ? 0 : heatsweep_curl_get_number(handle, CURLINFO_RESPONSE_CODE)
    throw DownloadError(
      description: reason(for: code, of: handle), status: status,
      retryAfter: rateLimitReset ?? heatsweep_curl_get_retry_after(handle))
  }

  /// Describes a failure, with the settings of the environment that may have caused it.
  private func reason(for code: CURLcode, of handle: UnsafeMutableRawPointer) -> String {
    var reason = String(cString: curl_easy_strerror(code))
    guard code != CURLE_WRITE_ERROR else { return reason }
    if code == CURLE_HTTP_RETURNED_ERROR {
      reason = "HTTP status \(heatsweep_curl_get_number(handle, CURLINFO_RESPONSE_CODE))"
    }
    // A redirect may have led to a host with another proxy.
    let address = heatsweep_curl_get_text(handle, CURLINFO_EFFECTIVE_URL).map { String(cString: $0) } ?? source
    if let proxy = Proxy(for: address, environment: ProcessInfo.processInfo.environment) {
      let status = heatsweep_curl_get_number(handle, CURLINFO_HTTP_CONNECTCODE)
      reason = status >= 300 ? "\(proxy) refuses with HTTP status \(status)" : "\(reason), through \(proxy)"
    }
    guard code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE else { return reason }
    guard let (name, path) = Self.chosenCertificates else {
      return "\(reason); to trust other certificates, set REQUESTS_CA_BUNDLE to their file"
    }
    return "\(reason); \(name) is \(path)"
  }

  /// - Parameter handle: a `CURL *`, which Swift imports as a raw pointer.
  private func configure(_ handle: UnsafeMutableRawPointer) {
    heatsweep_curl_set_text(handle, CURLOPT_URL, source)
    heatsweep_curl_set_text(handle, CURLOPT_USERAGENT, "heatsweep")
    heatsweep_curl_set_number(handle, CURLOPT_FAILONERROR, 1)
    heatsweep_curl_set_number(handle, CURLOPT_FOLLOWLOCATION, 1)
    heatsweep_curl_set_number(handle, CURLOPT_MAXREDIRS, 20)
    // Signals are not safe in a process with several threads.
    heatsweep_curl_set_number(handle, CURLOPT_NOSIGNAL, 1)
    heatsweep_curl_set_number(handle, CURLOPT_CONNECTTIMEOUT, 10)
    heatsweep_curl_set_number(handle, CURLOPT_LOW_SPEED_TIME, 30)
    heatsweep_curl_set_number(handle, CURLOPT_LOW_SPEED_LIMIT, 1000)
    if let path = Self.certificatePath {
      var isFolder: ObjCBool = false
      _ = FileManager.default.fileExists(atPath: path, isDirectory: &isFolder)
      let file = isFolder.boolValue ? nil : path
      heatsweep_curl_set_text(handle, CURLOPT_CAINFO, file)
      heatsweep_curl_set_text(handle, CURLOPT_PROXY_CAINFO, file)
      if isFolder.boolValue {
        heatsweep_curl_set_text(handle, CURLOPT_CAPATH, path)
        heatsweep_curl_set_text(handle, CURLOPT_PROXY_CAPATH, path)
      }
    }

    // The pointer is safe: the callback runs only within `curl_easy_perform`, during which this object is alive.
    let context = Unmanaged.passUnretained(self).toOpaque()
    let callback: curl_xferinfo_callback = { context, _, receivedBytes, _, _ in
      guard let context else { return 0 }
      Unmanaged<FileDownload>.fromOpaque(context).takeUnretainedValue().reportProgress(Int(receivedBytes))
      return 0
    }
    heatsweep_curl_set_progress(handle, callback, context)
    let readHeader: curl_write_callback = { bytes, _, count, context in
      guard let context else { return count }
      let line = String(decoding: UnsafeRawBufferPointer(start: bytes, count: count), as: UTF8.self)
      // The Hub states its limits in this header, with the remaining requests and seconds, instead of `Retry-After`.
      if let match = line.lowercased().prefixMatch(of: /ratelimit:.*;\s*r=0\s*;\s*t=(\d+)/) {
        Unmanaged<FileDownload>.fromOpaque(context).takeUnretainedValue().rateLimitReset = Int(match.1)
      }
      return count
    }
    heatsweep_curl_set_header_reader(handle, readHeader, context)
  }

  /// The variable that names the trusted certificates, as for Python's `requests` and the program `curl`.
  private static var chosenCertificates: (name: String, value: String)? {
    ProcessInfo.processInfo.environment.firstSet(of: ["REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "SSL_CERT_FILE"])
  }

  /// The file or folder of the trusted certificates. The library in heatsweep's packages knows only the path of the
  /// distribution that built it.
  private static var certificatePath: String? {
    chosenCertificates?.value ?? certificateFiles.first { FileManager.default.fileExists(atPath: $0) }
  }
}
