import Foundation

extension Data {
  /// Opens a file, and maps it into memory; see `init(mapping:path:)`.
  package init(mappingFileAt path: String) throws {
    try self.init(mapping: open(path, O_RDONLY | O_CLOEXEC), path: path)
  }

  /// Maps an open file into memory. The last reference to the data closes the descriptor, and thus releases a lock on
  /// it. The file must not be truncated meanwhile: that would end the process.
  /// - Throws: `FileError`.
  package init(mapping descriptor: Int32, path: String) throws {
    var status = stat()
    guard descriptor >= 0, fstat(descriptor, &status) == 0 else {
      let code = errno
      if descriptor >= 0 { close(descriptor) }
      throw FileError(path: path, action: "read", code: code)
    }
    let size = Int(status.st_size)
    guard size > 0 else {
      close(descriptor)
      self.init()
      return
    }
    // `mmap` returns -1 for errors.
    guard let start = mmap(nil, size, PROT_READ, MAP_SHARED, descriptor, 0), Int(bitPattern: start) != -1 else {
      let code = errno
      close(descriptor)
      throw FileError(path: path, action: "map", code: code)
    }
    self.init(
      bytesNoCopy: start, count: size,
      deallocator: .custom { start, size in
        munmap(start, size)
        close(descriptor)
      })
  }
}
