import Foundation
import TestKit
import Testing
import ZeroMQ

/// Sockets within this process. Tests wait for events instead of fixed times.
struct SocketTests {
  let context: Context

  init() throws {
    context = try Context()
  }

  /// Waits for the next message.
  private func next(_ socket: Socket) throws -> [Data] {
    var poller = Poller()
    poller.add(socket)
    var countdown = Countdown()
    while countdown.tick() {
      _ = try poller.wait(milliseconds: 1000)
      if let frames = try socket.receive() { return frames }
    }
    Issue.record("no message came")
    return []
  }

  private func pair(_ options: Socket.Options = Socket.Options()) throws -> (router: Socket, dealer: Socket) {
    let router = try Socket(.router, in: context, options: options)
    try router.bind("tcp://127.0.0.1:*")
    var dealerOptions = Socket.Options()
    dealerOptions.identity = Data("me".utf8)
    let dealer = try Socket(.dealer, in: context, options: dealerOptions)
    try dealer.connect(router.lastEndpoint)
    return (router, dealer)
  }

  @Test func `frames arrive unchanged`() throws {
    let (router, dealer) = try pair()
    let frames = [Data("a".utf8), Data(), Data((0..<100_000).map { UInt8(truncatingIfNeeded: $0) })]
    #expect(try dealer.send(frames) == .sent)
    #expect(try next(router) == [Data("me".utf8)] + frames)
    #expect(try router.send([Data("me".utf8), Data("b".utf8)]) == .sent)
    #expect(try next(dealer) == [Data("b".utf8)])
    #expect(try dealer.receive() == nil)
  }

  @Test func `disconnected endpoint is not reached when it begins to listen`() throws {
    let endpoint = "ipc://@\(UUID().uuidString)"
    let router = try Socket(.router, in: context, options: Socket.Options())
    do {
      // The end of this context waits for connections that linger.
      let early = try Socket(.dealer, in: Context(), options: Socket.Options())
      try early.connect(endpoint)
      #expect(try early.send([Data("old".utf8)]) == .sent)
      try early.disconnect(endpoint)
      try router.bind(endpoint)
      withExtendedLifetime(early) {}
    }
    let late = try Socket(.dealer, in: context, options: Socket.Options())
    try late.connect(endpoint)
    #expect(try late.send([Data("new".utf8)]) == .sent)
    #expect(try next(router).last == Data("new".utf8))
  }

  @Test func `sending to an unknown peer fails`() throws {
    let (router, _) = try pair()
    #expect(try router.send([Data("unknown".utf8), Data("x".utf8)]) == .unreachable)
  }

  @Test func `sending to a full queue does not block`() throws {
    var options = Socket.Options()
    options.queueLimit = 2
    let dealer = try Socket(.dealer, in: context, options: options)
    #expect(try dealer.send([Data("message".utf8)]) == .queueFull)
  }

  @Test func `a message with too many frames is dropped and the next one arrives`() throws {
    var options = Socket.Options()
    options.maxFrames = 4
    let (router, dealer) = try pair(options)
    _ = try dealer.send(Array(repeating: Data("f".utf8), count: 50))
    _ = try dealer.send([Data("good".utf8)])
    let error = #expect(throws: ZeroMQError.self) { try next(router) }
    #expect(error?.kind == .oversizedMessage)
    #expect(try next(router) == [Data("me".utf8), Data("good".utf8)])
  }

  @Test func `a frame that is too large is dropped`() throws {
    var options = Socket.Options()
    options.maxFrameBytes = 1000
    let (router, dealer) = try pair(options)
    _ = try dealer.send([Data(count: 2000)])
    // The connection is closed because of it. After reconnecting, the next message arrives.
    var received: [Data] = []
    var countdown = Countdown()
    while received.isEmpty, countdown.tick() {
      _ = try dealer.send([Data("good".utf8)])
      var poller = Poller()
      poller.add(router)
      _ = try poller.wait(milliseconds: 200)
      received = try router.receive() ?? []
    }
    #expect(received == [Data("me".utf8), Data("good".utf8)])
  }

  @Test func `a port in use is reported`() throws {
    let first = try Socket(.router, in: context)
    try first.bind("tcp://127.0.0.1:*")
    let second = try Socket(.router, in: context)
    let error = #expect(throws: ZeroMQError.self) { try second.bind(first.lastEndpoint) }
    #expect(error?.kind == .portInUse)
    #expect(error?.description.hasPrefix(first.lastEndpoint) == true)
  }

  @Test(arguments: ["tcp://", "nonsense", "http://127.0.0.1:80", "", "tcp://256.1.1.1:1"])
  func `an invalid endpoint is reported`(endpoint: String) throws {
    let socket = try Socket(.router, in: context)
    let error = #expect(throws: ZeroMQError.self) { try socket.bind(endpoint) }
    #expect(error?.kind == .invalidEndpoint)
  }

  @Test func `an identity that is too long is rejected`() throws {
    var options = Socket.Options()
    options.identity = Data(count: 300)
    #expect(throws: ZeroMQError.self) { try Socket(.dealer, in: context, options: options) }
  }

  @Test func `a poller waits for file descriptors`() throws {
    let pipe = Pipe()
    let socket = try Socket(.dealer, in: context)
    var poller = Poller()
    poller.add(socket)
    poller.add(fileDescriptor: pipe.fileHandleForReading.fileDescriptor)
    #expect(try poller.wait(milliseconds: 0) == [false, false])
    pipe.fileHandleForWriting.write(Data([1]))
    #expect(try poller.wait(milliseconds: 10_000) == [false, true])
  }
}

struct EndpointTests {
  @Test func `endpoints are parsed and formatted`() throws {
    #expect(try Endpoint("tcp://127.0.0.1:5555").transport == .tcp(host: "127.0.0.1", port: 5555))
    #expect(try Endpoint("tcp://[::1]:5555").transport == .tcp(host: "[::1]", port: 5555))
    #expect(try Endpoint("tcp://*:*").description == "tcp://*:*")
    #expect(try Endpoint("ipc:///tmp/x").transport == .ipc(path: "/tmp/x"))
    #expect(try Endpoint("tcp://a:1").usesNetwork)
    #expect(try !Endpoint("ipc://a").usesNetwork)
  }

  @Test(arguments: [
    "", "tcp://", "tcp://host", "tcp://:5555", "tcp://host:", "tcp://host:70000", "tcp://host:-1", "tcp://host:port",
    "ipc://", "http://host:80", "5555", "ipc:///" + String(repeating: "x", count: 107),
  ])
  func `invalid endpoints are reported with their text`(text: String) throws {
    let error = #expect(throws: ZeroMQError.self) { try Endpoint(text) }
    #expect(error?.description.contains("'\(text)'") == true)
    #expect(error?.kind == .invalidEndpoint)
  }
}
