package conformance;

/** Lets a test go on after another wording of an error, so that its later assertions are heard. It does not pass. */
public final class Wording {
    private static final String SENTENCE = "(?s)\\S+( \\S+){3,}";
    private static final String NUMBER = "-?\\d+";
    private static final String MESSAGE_FIELD = "(errorMessage|statusDetail)=(null|'.*?'(?=, \\w+=|\\)))";

    /** Called when assertEquals is about to fail. */
    public static boolean excuses(Object expected, Object actual) {
        String expectedText = String.valueOf(expected);
        String actualText = String.valueOf(actual);
        boolean areSentences = expected instanceof String && expectedText.matches(SENTENCE) && actualText.contains(" ");
        boolean isOnlyWording = (areSentences || differOnlyInMessages(expectedText, actualText))
            && !differOnlyInNumbers(expectedText, actualText);

        if (isOnlyWording) Attempt.current.otherWording = expectedText + " / " + actualText;
        return isOnlyWording;
    }

    /** The same sentence with another number is a wrong value. */
    private static boolean differOnlyInNumbers(String expected, String actual) {
        return expected.replaceAll(NUMBER, "0").equals(actual.replaceAll(NUMBER, "0"));
    }

    private static boolean differOnlyInMessages(String expected, String actual) {
        return !expected.equals(actual)
            && expected.replaceAll(MESSAGE_FIELD, "").equals(actual.replaceAll(MESSAGE_FIELD, ""));
    }
}
