// The shop's licence
package shop;

final class Price {
    static int of(int count) {
        return count > 10 ? count * 2 : count * 3;
    }
}
