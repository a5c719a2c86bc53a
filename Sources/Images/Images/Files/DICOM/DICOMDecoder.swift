import CImageFormats
import Files
import Foundation
import Processes
import Synchronization

/// Decodes DICOM files in processes of `heatsweep-dicom`, since its library takes long to load, and some damaged files
/// crash it. Concurrent callers use separate processes, which are reused for later files and end with this program.
package final class DICOMDecoder: Sendable {
  static let shared = DICOMDecoder(program: CurrentExecutable.siblingPath("heatsweep-dicom"))
  private let program: String

  private let idle = Mutex<[DecoderProcess]>([])

  package init(program: String) {
    self.program = program
  }

  deinit {
    for process in idle.withLock({ $0 }) {
      process.end()
    }
  }

  /// - Parameter includesPixels: `false` to read only the elements, which is faster.
  /// - Returns: the image, whose samples must be released by `free`: `nil` with a `message` if it cannot be decoded.
  ///   The elements are `nil` if the file cannot be parsed.
  /// - Throws: `ImageFileError` if the program is missing or crashes.
  package func read(
    _ path: String, includesPixels: Bool = true
  ) throws(ImageFileError) -> (image: heatsweep_image, elements: DICOMElements?) {
    let process: DecoderProcess
    do {
      process = try startDecoding(path, includesPixels: includesPixels)
    } catch {
      throw ImageFileError(file: path, reason: "\(error)", cause: .decoder)
    }
    guard let answer = process.receiveAnswer() else {
      // For a damaged file, the exit code is 1, or 0 after a signal. Higher codes mean that the program cannot run.
      let exitCode = process.end()
      if exitCode <= 1 { throw ImageFileError(file: path, reason: "the DICOM file is damaged: the decoder crashed") }
      throw ImageFileError(
        file: path, reason: "`\(program)` failed with exit code \(exitCode); run it in a terminal to see the reason",
        cause: .decoder)
    }
    idle.withLock { $0.append(process) }
    return answer
  }

  /// Uses a new process if none is idle.
  private func startDecoding(_ path: String, includesPixels: Bool) throws -> DecoderProcess {
    let request = (includesPixels ? "P" : "E") + path
    while let process = idle.withLock({ $0.popLast() }) {
      if process.send(request) { return process }
      // It was killed while it was idle.
      process.end()
    }
    guard FileManager.default.isExecutableFile(atPath: program) else {
      throw HeatsweepError("DICOM files need `heatsweep-dicom` beside the program")
    }
    let process = try DecoderProcess(program)
    // If this fails, the process has ended, and the caller receives no image.
    _ = process.send(request)
    return process
  }
}

/// A process of `heatsweep-dicom`, which decodes one file at a time.
private struct DecoderProcess {
  private let identifier: pid_t
  private let connection: Int32

  init(_ program: String) throws {
    var ends: [Int32] = [-1, -1]
    // Other child processes must not inherit the sockets: the decoder ends when its standard input is closed
    // everywhere.
    guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0 else {
      throw HeatsweepError("cannot connect to `heatsweep-dicom`: \(String(cString: strerror(errno)))")
    }
    let devNull = open("/dev/null", O_WRONLY | O_CLOEXEC)
    defer {
      close(ends[1])
      close(devNull)
    }
    do {
      identifier = try ChildProcess.spawn(
        command: [program, "\(Limits.elements)"], streams: (input: ends[1], output: ends[1], errors: devNull))
    } catch {
      close(ends[0])
      throw error
    }
    connection = ends[0]
  }

  /// Returns `false` if the process has ended.
  func send(_ request: String) -> Bool {
    // The request includes the zero byte at its end. Paths are shorter than the socket's buffer.
    request.withCString { Glibc.send(connection, $0, strlen($0) + 1, Int32(MSG_NOSIGNAL)) > 0 }
  }

  /// Returns the answer of the process; `nil` if the process has ended, or has sent something else.
  func receiveAnswer() -> (image: heatsweep_image, elements: DICOMElements?)? {
    guard let image = receiveImage() else { return nil }
    guard let json = receiveElements() else {
      free(image.samples)
      return nil
    }
    return (image, try? JSONDecoder().decode(DICOMElements.self, from: json))
  }

  private func receiveElements() -> Data? {
    var length: UInt64 = 0
    guard withUnsafeMutableBytes(of: &length, receive), length <= Limits.elements else { return nil }
    var json = Data(count: Int(length))
    return json.withUnsafeMutableBytes(receive) ? json : nil
  }

  private func receiveImage() -> heatsweep_image? {
    var image = heatsweep_image()
    guard withUnsafeMutableBytes(of: &image, receive) else { return nil }
    let hasSamples = image.samples != nil
    // The address is valid only in the other process.
    image.samples = nil
    guard hasSamples else { return image }
    // A damaged file can make the decoder overwrite its memory, and thereby the description of the image.
    guard [1, 3].contains(image.channels), [HEATSWEEP_UINT8, HEATSWEEP_UINT16, HEATSWEEP_FLOAT].contains(image.type),
      image.palette_count == 0, image.frames > 0,
      heatsweep_image_allocate(&image, Limits.elements) == 1
    else { return nil }
    guard receive(UnsafeMutableRawBufferPointer(start: image.samples, count: heatsweep_image_size(&image))) else {
      free(image.samples)
      return nil
    }
    return image
  }

  /// Returns `false` if the process has ended before.
  private func receive(_ buffer: UnsafeMutableRawBufferPointer) -> Bool {
    var received = 0
    while received < buffer.count {
      let count = recv(connection, buffer.baseAddress?.advanced(by: received), buffer.count - received, 0)
      if count < 0 && errno == EINTR { continue }
      guard count > 0 else { return false }
      received += count
    }
    return true
  }

  /// Closes the standard input. Returns the exit code, or 0 if a signal has killed the process.
  @discardableResult func end() -> Int32 {
    close(connection)
    guard case .exited(let code) = ChildProcess.wait(for: identifier) else { return 0 }
    return code
  }
}
