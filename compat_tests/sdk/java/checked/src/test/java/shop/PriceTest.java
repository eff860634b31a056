// The shop's licence
package shop;

class PriceTest {
    @org.junit.jupiter.api.Test
    void runs() {
        Price.of(1);
    }
}
