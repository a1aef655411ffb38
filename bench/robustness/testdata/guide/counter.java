// Increments each key that it reads, and prints the outcome.
class Main {
    public static void main(String[] args) {
        for (var keys = new java.util.Scanner(System.in); keys.hasNextLine(); ) {
            System.out.println("outcome: " + Counter.increment(keys.nextLine()));
        }
    }
}
