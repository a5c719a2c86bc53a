import Registry
import Testing

@Suite struct RegistryTests {
  @Test func `elements are set only once`() {
    let registry = Registry<Int>()
    #expect(registry.register([1, 2]))
    #expect(!registry.register([3]))
    #expect(registry.elements == [1, 2])
  }

  @Test func `elements that have been read cannot change`() {
    let registry = Registry<Int>()
    #expect(registry.elements == [])
    #expect(!registry.register([1]))
    #expect(registry.elements == [])
  }
}
